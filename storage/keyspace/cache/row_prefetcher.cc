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

// So much is fetched of an element, and of a row without an index. Other commands need the cache too.
constexpr size_t kElementBytes = 3 * kCacheLineBytes;
constexpr size_t kShortRowBytes = 1024;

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

void RowPrefetcher::run(const KeyUses& uses) {
  if (std::exchange(has_run_, true)) return;
  // Not in add(), because bytes that were just written are slow to read.
  hashes_.clear();
  for (Target& target : targets_) {
    const std::string_view row_key = row_key_of(target);
    if (!target.is_repeated) hashes_.push_back(XXH3_64bits(row_key.data(), row_key.size()));
    target.hash = hashes_.back();
  }
  cache_.prefetch(hashes_);
  for (const uint64_t hash : hashes_) uses.prefetch(hash);
  if (targets_.size() < kMinHintedKeys) return;

  hashes_.clear();
  piece_bytes_.clear();
  for (const Target& target : targets_) {
    if (target.what != ElementHint::What::kNone) follow_hint(target);
  }
  if (!hashes_.empty()) cache_.prefetch(hashes_);
  for (const PieceByte& byte : piece_bytes_) {
    const RowRef piece = cache_.peek_shown(byte.hash);
    const size_t offset = kPieceHeaderBytes + byte.offset;
    if (piece && offset < piece->value_bytes()) add_stretch(piece->value().substr(offset, 1));
  }
  prefetch_stretches();
}

void RowPrefetcher::add_stretch(std::string_view bytes) {
  Stretch& stretch = stretches_.emplace_back();
  stretch.begin = reinterpret_cast<uintptr_t>(bytes.data());
  stretch.end = stretch.begin + bytes.size();
}

// The first lines come first, for the reason that RowCache::prefetch() gives.
void RowPrefetcher::prefetch_stretches() {
  // NOLINTNEXTLINE(performance-no-int-to-ptr): nothing is read there
  const auto prefetch_at = [](uintptr_t at) { prefetch_line(reinterpret_cast<const void*>(at)); };
  for (const Stretch& stretch : stretches_) prefetch_at(stretch.begin);
  for (const auto& [begin, end] : stretches_) {
    for (uintptr_t at = (begin | (kCacheLineBytes - 1)) + 1; at < end; at += kCacheLineBytes)
      prefetch_at(at);
  }
  stretches_.clear();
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
  if ((wants_end || target.what == ElementHint::What::kFirst) && value.size() > kShortRowBytes) {
    add_stretch(value.substr(0, kElementBytes));
    if (!wants_end) return;
    add_stretch(value.substr(value.size() - kElementBytes));
    stretches_.back().end += kElementBytes;  // a push writes there
    return;
  }
  const Result<RowView> row = decode_row(value);
  if (!row.ok()) return;
  if (has_parts(*row)) return add_parts(target, row->kind);
  if (is_collection(row->kind)) return add_elements(target, *block.get(), *row);
  if (target.offset < row->payload.size()) add_stretch(row->payload.substr(target.offset, 1));
}

// Only a checked row has a memo.
void RowPrefetcher::add_elements(const Target& target, const RowBlock& block, const RowView& row) {
  if (block.memo().empty()) return add_stretch(row.payload.substr(0, kShortRowBytes));
  const ElementIndex index = kept_index(&block, encoded_elements(row), element_count(row));
  if (!index) return;
  index.for_each_candidate(name_of(target), [&](std::string_view element) {
    add_stretch(element.substr(0, kElementBytes));
  });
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
