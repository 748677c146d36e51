#include "server/cluster/shipping/row_tail.h"

#include <algorithm>
#include <cassert>
#include <utility>
#include <vector>

#include "storage/keyspace/stored_records.h"
#include "storage/row/local_keys.h"
#include "storage/row/part.h"

namespace syntropy::shipping {
namespace {

// Unset: the row is ill-formed, as a damaged disk may leave it.
std::optional<RowView> sound_row(std::string_view row_key, std::string_view bytes) {
  const Result<RowKeyView> key = decode_row_key(row_key);
  const Result<RowView> row = decode_row(bytes);
  return key.ok() && row.ok() && check_row(*key, *row).ok() ? std::optional(*row) : std::nullopt;
}

// Returns how many bytes it has added.
size_t add_if_sound(std::string row_key, std::string bytes, std::vector<EncodedRow>* rows) {
  if (!sound_row(row_key, bytes)) return 0;
  const EncodedRow& row = rows->emplace_back(std::move(row_key), std::move(bytes));
  return row.first.size() + row.second.size();
}

std::string bytes_of(const RowView& row) {
  std::string bytes;
  encode_row(row, &bytes);
  return bytes;
}

std::string tombstone_of(Version version) {
  return bytes_of({RowKind::kTombstone, version, 0, {}});
}

}  // namespace

RowTail::RowTail(Keyspace& keyspace, bool is_rollback, ChangedKeys changed)
    : keyspace_(keyspace),
      filter_{.is_rollback = is_rollback, .takes_only_news = false},
      is_in_log_(true),
      changed_(std::move(changed)) {}

RowTail::RowTail(Keyspace& keyspace, const std::optional<TailFilter>& filter)
    : keyspace_(keyspace),
      filter_(filter.value_or(TailFilter())),
      is_in_log_(false),
      has_only_entries_(!filter) {
  if (has_only_entries_) spool_cursor_.reset();
}

void RowTail::add_difference(std::string_view row_key, bool is_here) {
  assert(!is_in_log_);
  if (has_only_entries_ && !is_set_aside_row(row_key)) return;
  // A key that only the primary has may be one that it has written since.
  if (is_here || has_subkey(row_key)) changed_.emplace(row_key, 0);
}

Result<std::optional<std::string>> RowTail::next_batch() {
  TailBatch batch{.filter = filter_};
  if (!std::exchange(has_sent_flushes_, true) && filter_.is_of_shard && !has_only_entries_) {
    std::vector<HlcStamp> stamps = keyspace_.coverage().flush_stamps;
    while (!stamps.empty() && stamps.back() == 0) stamps.pop_back();
    batch.flush_stamps = std::move(stamps);
  }
  // The keys of rows come before all others.
  const auto has_row = [this] { return !changed_.empty() && is_row_key(changed_.begin()->first); };
  for (size_t bytes = 0; bytes < kBatchBytes && (has_row() || spool_cursor_);) {
    const bool is_row = has_row();
    const Result<size_t> added =
        is_row ? add_row(changed_.begin()->first, changed_.begin()->second, &batch)
               : add_spooled_rows(&batch);
    if (!added.ok()) return added.status();
    if (is_row) changed_.erase(changed_.begin());
    bytes += *added;
  }
  if (batch.rows.empty() && batch.removals.empty() && batch.flush_stamps.empty())
    return std::optional<std::string>();
  return std::optional(encode_tail_batch(batch));
}

Result<size_t> RowTail::add_row(const std::string& row_key, uint64_t changed_ms,
                                TailBatch* batch) const {
  Result<std::optional<std::string>> bytes = read_record(keyspace_.engine(), row_key);
  if (!bytes.ok()) return bytes.status();
  if (bytes->has_value()) return add_if_sound(row_key, **std::move(bytes), &batch->rows);
  const Result<RowKeyView> key = decode_row_key(row_key);
  if (!key.ok()) return size_t{0};
  if (!key->subkey.empty()) return add_removal(row_key, batch);
  if (!is_in_log_) return size_t{0};
  // An erased row has no version. This one is the same on each attempt, so the entry is too.
  const Version erased = all_up_to(hlc_stamp(std::min(changed_ms, kHlcMaxMs), UINT16_MAX));
  return add_if_sound(row_key, tombstone_of(erased), &batch->rows);
}

// A collection's head is written with each of its elements, so no removal is later than the head. If the key is gone
// or has become something else, its first row tells that.
Result<size_t> RowTail::add_removal(const std::string& part_key, TailBatch* batch) const {
  const PartOwner owner = owner_of(*decode_row_key(part_key));
  const std::string head_key = owner.head_key();
  const Result<std::optional<std::string>> bytes = read_record(keyspace_.engine(), head_key);
  if (!bytes.ok()) return bytes.status();
  const std::optional<RowView> head =
      bytes->has_value() ? sound_row(head_key, **bytes) : std::nullopt;
  const bool is_of_tail =
      head && head->kind == owner.kind && is_spread(*head) && !filter_.takes_only_news;
  return is_of_tail ? add_if_sound(part_key, tombstone_of(head->version), &batch->removals) : 0;
}

// Looks at one record. A chunk without a header belongs to no write that was answered.
Result<size_t> RowTail::add_spooled_rows(TailBatch* batch) {
  const std::unique_ptr<EngineIterator> at =
      keyspace_.engine().iterate(*spool_cursor_, std::string(1, kSortRunPrefix), nullptr);
  at->seek(*spool_cursor_);
  if (!at->status().ok()) return at->status();
  spool_cursor_ = at->valid() ? std::optional(std::string(at->key()) + '\0') : std::nullopt;
  const std::optional<SpoolKey> key = at->valid() ? decode_spool_key(at->key()) : std::nullopt;
  if (key && key->is_header() && (!is_in_log_ || changed_.contains(at->key()))) {
    Result<SpoolHeader> header = decode_spool_header(at->value());
    if (!header.ok()) return header.status();
    spool_.emplace(key->id, *std::move(header));
    return size_t{0};
  }
  if (!key || !spool_ || key->id != spool_->first) return size_t{0};
  std::vector<ElementChange> changes;
  if (Status decoded = decode_spool_chunk(at->value(), &changes); !decoded.ok()) return decoded;
  const SpoolHeader& header = spool_->second;
  size_t bytes = 0;
  for (const ElementChange& change : changes) {
    bytes += add_if_sound(part_row_key(header.head_key, header.kind, change.name),
                          bytes_of(spooled_row(change, header.version)), &batch->rows);
  }
  return bytes;
}

}  // namespace syntropy::shipping
