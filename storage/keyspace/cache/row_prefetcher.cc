#include "storage/keyspace/cache/row_prefetcher.h"

#include <xxhash.h>

#include <algorithm>
#include <utility>

#include "storage/base/prefetch.h"
#include "storage/keyspace/memo/row_memo.h"
#include "storage/row/long_string.h"
#include "storage/row/part_records.h"
#include "storage/row/stream_elements.h"

namespace syntropy {
namespace {

// So much is fetched of an element. Other commands need the processor's cache too.
constexpr size_t kPrefetchedBytes = 3 * kCacheLineBytes;

void prefetch_beginning(std::string_view bytes) {
  bytes = bytes.substr(0, kPrefetchedBytes);
  for (size_t at = 0; at < bytes.size(); at += kCacheLineBytes) prefetch_line(&bytes[at]);
  if (!bytes.empty()) prefetch_line(&bytes.back());
}

}  // namespace

void RowPrefetcher::add(uint16_t physical_db, std::string_view key, const ElementHint& hint) {
  using What = ElementHint::What;
  if (std::exchange(has_run_, false)) {
    targets_.clear();
    used_bytes_ = taken_ = 0;
  }
  const bool is_repeated =
      !targets_.empty() && is_first_row_key(row_key_of(targets_.back()), physical_db, key);
  if (is_repeated && hint.what != What::kNamed && hint.what != What::kByte) return;
  const size_t key_bytes = is_repeated ? 0 : first_row_key_bytes(key);
  const size_t end = used_bytes_ + key_bytes + hint.name.size();
  if (end > kMaxBytes) return;
  if (end > bytes_.size()) bytes_.resize(std::min(2 * end, kMaxBytes));

  Target& target = targets_.emplace_back();
  if (is_repeated) {
    target = targets_[targets_.size() - 2];
  } else {
    target.row_key_at = static_cast<uint32_t>(used_bytes_);
    target.row_key_bytes = static_cast<uint32_t>(key_bytes);
    write_first_row_key(bytes_.data() + used_bytes_, physical_db, key);
  }
  target.offset = hint.offset;
  target.name_at = static_cast<uint32_t>(used_bytes_ + key_bytes);
  target.name_bytes = static_cast<uint32_t>(hint.name.size());
  target.what = hint.what;
  target.is_repeated = is_repeated;
  ByteWriter(bytes_.data() + target.name_at).write_bytes(hint.name);
  used_bytes_ = end;
}

void RowPrefetcher::run(const KeyUses& uses, bool may_have_parts) {
  if (std::exchange(has_run_, true)) return;
  // Not in add(), because bytes that were just written are slow to read.
  hashes_.clear();
  for (Target& target : targets_) {
    const std::string_view row_key = row_key_of(target);
    if (!target.is_repeated) hashes_.push_back(XXH3_64bits(row_key.data(), row_key.size()));
    target.hash = hashes_.back();
  }
  const bool has_long_rows = cache_.prefetch(hashes_);
  for (const uint64_t hash : hashes_) uses.prefetch(hash);
  if (targets_.size() < kMinHintedKeys || (!has_long_rows && !may_have_parts)) return;

  hashes_.clear();
  piece_bytes_.clear();
  for (const Target& target : targets_) {
    if (target.what != ElementHint::What::kNone) follow_hint(target);
  }
  cache_.prefetch(hashes_);
  for (const PieceByte& byte : piece_bytes_) {
    const RowRef piece = cache_.peek_shown(byte.hash);
    const size_t offset = kPieceHeaderBytes + byte.offset;
    if (piece && offset < piece->value_bytes()) prefetch_line(&piece->value()[offset]);
  }
}

std::optional<RowPrefetcher::HashedKey> RowPrefetcher::take(uint16_t physical_db,
                                                            std::string_view key) {
  constexpr size_t kMaxComparedKeys = 3;
  if (!has_run_) return std::nullopt;  // the keys have no hashes yet
  while (taken_ < targets_.size() && targets_[taken_].is_repeated) ++taken_;
  const size_t end = std::min(targets_.size(), taken_ + kMaxComparedKeys);
  for (size_t number = taken_; number < end; ++number) {
    const Target& target = targets_[number];
    if (!is_first_row_key(row_key_of(target), physical_db, key)) continue;
    taken_ = number + 1;
    return HashedKey{row_key_of(target), target.hash};
  }
  return std::nullopt;
}

// The row may be of any type, and nobody may have checked it yet.
void RowPrefetcher::follow_hint(const Target& target) {
  const RowRef block = cache_.peek_shown(target.hash);
  if (!block) return;
  const std::string_view value = block->value();
  // A value that has slid lies beyond the lines of step 2. To decode it here would be to wait for it.
  const bool wants_end = target.what == ElementHint::What::kEnds;
  if ((wants_end || target.what == ElementHint::What::kFirst) &&
      value.size() >= ElementIndex::kMinBytes) {
    prefetch_beginning(value);
    if (wants_end) prefetch_beginning(value.substr(value.size() - kPrefetchedBytes));
    return;
  }
  const Result<RowView> row = decode_row(value);
  if (!row.ok()) return;
  if (has_parts(*row)) return add_parts(target, row->kind);
  if (!is_collection(row->kind) || block->memo().empty()) return;  // only a checked row has a memo
  if (const ElementIndex index =
          kept_index(block.get(), encoded_elements(*row), element_count(*row)))
    index.for_each_candidate(name_of(target), prefetch_beginning);
}

void RowPrefetcher::add_parts(const Target& target, RowKind kind) {
  if (kind == RowKind::kLongString) {
    const uint64_t hash = add_part(target, kind, piece_name(target.offset / kPieceBytes));
    return piece_bytes_.push_back({hash, target.offset % kPieceBytes});
  }
  if (target.what == ElementHint::What::kNamed) add_part(target, kind, name_of(target));
  if (target.is_repeated) return;
  if (kind == RowKind::kStream) add_part(target, kind, kStreamMetaName);
  if (is_sequence(kind)) add_record(order_node_key(row_key_of(target), kind));
  set_part_record_key(kPartSummaryPrefix, row_key_of(target), kind, &record_key_);
  add_record(record_key_);
}

uint64_t RowPrefetcher::add_part(const Target& target, RowKind kind, std::string_view name) {
  set_part_row_key(row_key_of(target), kind, name, &record_key_);
  return add_record(record_key_);
}

uint64_t RowPrefetcher::add_record(std::string_view key) {
  const uint64_t hash = XXH3_64bits(key.data(), key.size());
  hashes_.push_back(hash);
  return hash;
}

}  // namespace syntropy
