#include "server/commands/server/row_recorder.h"

#include <algorithm>
#include <cassert>
#include <utility>

#include "storage/keyspace/commit/commit_view.h"
#include "storage/keyspace/keyspace.h"
#include "storage/log/backup_item.h"
#include "storage/log/log_record.h"
#include "storage/row/library_row.h"
#include "storage/row/sites/history_format.h"

namespace syntropy {
namespace {

// 0: the entry, which is not partial, writes a row that is no tombstone.
HlcStamp removed_up_to(const Overlay::Entry& entry) {
  if (entry.removed()) return entry.removed_up_to;
  const Result<RowView> row = decode_row(entry.current->value());
  const bool is_tombstone = row.ok() && row->kind == RowKind::kTombstone;
  return is_tombstone ? std::max<HlcStamp>(row->version.stamp, 1) : 0;
}

// Appends none unless `records` are one record.
void list_patched_rows(std::string_view records, std::vector<std::string_view>* row_keys) {
  if (!has_patch(records) || *log_record_size(records) != records.size()) return;
  LogRecordReader reader(records);
  LogItem item;
  for (Result<bool> more = reader.next(&item); more.ok() && *more; more = reader.next(&item)) {
    if (item.is_patch()) row_keys->push_back(item.row_key);
  }
  std::ranges::sort(*row_keys);
}

}  // namespace

void put_database_numbers(const std::vector<uint16_t>& physical, std::string* out) {
  std::string numbers(physical.size() * sizeof(uint16_t), '\0');
  for (size_t db = 0; db < physical.size(); ++db)
    store_le(&numbers[physical[db] * sizeof(uint16_t)], static_cast<uint16_t>(db));
  put_backup_item(out, {BackupItem::Kind::kDatabases, 0, {}, numbers});
}

void RowRecorder::keep_slots(const SlotRanges& slots) {
  saved_slots_ = saved_slots_.intersection(slots);
  recorded_above_.reset();
}

void RowRecorder::span_backups(uint64_t now_ms) {
  constexpr uint64_t kClockMarginMs = 60'000;  // another member may have taken the backup
  spans_backups_ = true;
  drained_ms_ = now_ms + kClockMarginMs;
}

bool RowRecorder::add_commit(Keyspace& keyspace, const CommitView& commit, const SlotRanges& slots,
                             size_t max_bytes, std::string* items) {
  bool fits = true;
  const auto has_room_for = [&](size_t bytes) {
    return fits = fits && items->size() + bytes <= max_bytes;
  };
  const TickDatabases::Changes& databases = commit.databases().changes();
  if (!databases.physical.empty()) put_database_numbers(databases.physical, items);
  for (size_t db = 0; db < databases.flush_stamp.size(); ++db) {
    if (databases.flush_stamp[db] == 0) continue;
    std::string number;
    put_fixed16_le(&number, static_cast<uint16_t>(db));
    put_backup_item(items, {BackupItem::Kind::kFlush, databases.flush_stamp[db], number});
  }
  commit.for_each_spool_record([&](std::string_view key, std::string_view value) {
    if (has_room_for(key.size() + value.size()))
      put_backup_item(items, {BackupItem::Kind::kSpool, 0, key, value});
  });
  // Where a file is damaged, this commit may have read rows that were replaced long ago.
  if (ReadAroundDamage::active()) keep_slots({});
  std::optional<std::string_view> followed;
  if (const ReplicationLog* const log = keyspace.replication_log();
      log != nullptr && !log->writer())
    followed = log->staged_records();
  if (keyspace.site().is_linked()) expects_histories_ = true;
  begin_commit(commit.latest_stamp(), followed);
  commit.for_each_as_written([&](const Overlay::Entry& entry) {
    const std::string_view key = entry.current->key();
    if (entry.unchanged()) return;
    const bool is_library = is_library_row(key);
    const bool is_saved = is_library ? is_saved_with_libraries(key) || saves_feed_row(key, slots)
                                     : slots.contains(load_be<uint16_t>(key.data()));
    if (!is_saved) return;
    const HlcStamp flushed = is_library ? 0 : commit.databases().flush_stamp(entry.db);
    if (has_room_for(key.size() + entry.current->value_bytes())) add(entry, flushed, items);
  });
  return fits;
}

bool RowRecorder::saves_feed_row(std::string_view row_key, const SlotRanges& slots) {
  return feed_row_of(row_key) == FeedRow::kStream && slots.count() == kSlotCount;
}

void RowRecorder::begin_commit(HlcStamp latest, std::optional<std::string_view> followed) {
  // A promoted standby can't tell which of its rows the former primary had in the same form.
  if (follows_log_ != followed.has_value()) keep_slots({});
  follows_log_ = followed.has_value();
  if (!recorded_above_) recorded_above_ = latest;
  patched_in_log_.clear();
  if (followed) list_patched_rows(*followed, &patched_in_log_);
}

std::optional<std::string> RowRecorder::plain_row(std::string_view row) {
  const Result<RowView> decoded = decode_row(row);
  if (!decoded.ok() || !has_histories(*decoded) || !check_layout(*decoded).ok())
    return std::nullopt;
  return without_histories(*decoded, /*marks_sums=*/true);
}

bool RowRecorder::may_patch(const Overlay::Entry& entry) const {
  const RowBlock& row = *entry.current.get();
  if (!entry.base || entry.base->is_ghost() || is_library_row(row.key())) return false;
  if (std::min(entry.base->value_bytes(), row.value_bytes()) < kMinPatchedBytes) return false;
  return !follows_log_ || std::ranges::binary_search(patched_in_log_, row.key());
}

bool RowRecorder::has_recorded(const RowView& row) const {
  assert(recorded_above_.has_value());
  const Result<HlcStamp> newest = newest_stamp_of(row);
  return newest.ok() && *newest > *recorded_above_;
}

bool RowRecorder::has_base(const RowBlock& base, HlcStamp flushed) const {
  const Result<RowView> row = decode_row(base.value());
  if (!row.ok()) return false;
  const bool is_alive =
      row->version.stamp > flushed && (row->expires_at_ms == 0 || row->expires_at_ms > drained_ms_);
  if (has_recorded(*row)) return is_alive || !spans_backups_;
  return is_alive && saved_slots_.contains(load_be<uint16_t>(base.key().data()));
}

// The archive has such a row without its histories, so no patch of the stored row fits it. A store that has
// left its sites still has such rows. has_base() holds for `base`.
bool RowRecorder::involves_histories(const RowBlock& base, const RowBlock& row) const {
  // The search reads all elements. It has found nothing when this row was first recorded.
  if (!expects_histories_ && has_recorded(*decode_row(base.value()))) return false;
  if (plain_row(base.value())) return true;
  if (!expects_histories_) return false;
  return plain_row(row.is_partial() ? row.make_whole()->value() : row.value()).has_value();
}

void RowRecorder::add_whole(const RowBlock& row, std::string* items) {
  const RowRef copy = row.is_partial() ? row.make_whole() : RowRef();
  const std::string_view value = copy ? copy->value() : row.value();
  const std::optional<std::string> plain = plain_row(value);
  if (plain) expects_histories_ = true;
  put_backup_row(items, row.key(), plain ? std::string_view(*plain) : value);
}

void RowRecorder::add(const Overlay::Entry& entry, HlcStamp flushed, std::string* items) {
  const RowBlock& row = *entry.current.get();
  const RowBlock* const base = entry.base.get();
  if (may_patch(entry) && has_base(*base, flushed) && !involves_histories(*base, row) &&
      patcher_.add(*base, row, row.value_bytes() / 2)) {
    const BackupItem::Kind kind =
        takes_element_patch(row) ? BackupItem::Kind::kElementPatch : BackupItem::Kind::kRangePatch;
    put_backup_item(items, {kind, backup_row_name(*base), row.key(), patcher_.patches()});
  } else if (const HlcStamp removed = row.is_partial() ? 0 : removed_up_to(entry); removed != 0) {
    // A restore must know whether the removal of a part is newer than a pending spool.
    put_backup_item(items,
                    {BackupItem::Kind::kRow, has_subkey(row.key()) ? removed : 0, row.key()});
  } else {
    add_whole(row, items);
  }
  patcher_.clear();
}

}  // namespace syntropy
