#include "storage/merge/log_applier.h"

#include <xxhash.h>

#include <algorithm>
#include <array>
#include <cassert>
#include <shared_mutex>
#include <utility>

#include "storage/base/last_stamp.h"
#include "storage/keyspace/spool/spool_applier.h"
#include "storage/keyspace/tick.h"
#include "storage/merge/row_merger.h"
#include "storage/merge/row_purger.h"
#include "storage/merge/sites/site_rows.h"
#include "storage/row/library_row.h"
#include "storage/row/life.h"

namespace syntropy {
namespace {

bool purges(const LogItem& item) {
  return item.kind == LogItem::Kind::kPurge || item.kind == LogItem::Kind::kPurgeWatermark;
}

/// Calls `apply` for each item, until one of its errors.
template <class Apply>
Status for_each_item(std::string_view records, Apply&& apply) {
  LogRecordReader reader(records);
  LogItem item;
  while (true) {
    Result<bool> more = reader.next(&item);
    if (!more.ok()) return more.status();
    if (!*more) return {};
    if (purges(item)) {
      const Status checked = check_stamp(item.stamp, "purge");
      if (!checked.ok()) return checked;
    }
    const Status applied = apply(item);
    if (!applied.ok()) return applied;
  }
}

// Reads some items, and asks the processor for their cached rows all at once. Returns how many.
size_t prefetch_rows(RowCache& cache, LogRecordReader* reader) {
  std::array<uint64_t, 32> hashes{};
  size_t count = 0;
  for (LogItem item; count < hashes.size(); ++count) {
    const Result<bool> more = reader->next(&item);
    if (!more.ok() || !*more) break;
    hashes[count] = XXH3_64bits(item.row_key.data(), item.row_key.size());
  }
  cache.prefetch(std::span(hashes).first(count));
  return count;
}

/// for_each_item() for an `apply` that looks up each item's row.
template <class Apply>
Status for_each_row(Tick& tick, std::string_view records, Apply&& apply) {
  LogRecordReader ahead(records);
  size_t prefetched = 0;
  return for_each_item(records, [&](const LogItem& item) {
    if (prefetched == 0) prefetched = prefetch_rows(tick.store().shared().cache, &ahead);
    assert(prefetched != 0);
    --prefetched;
    return apply(item);
  });
}

// Returns when the commit that is under way has ended.
void await_commit(Keyspace& keyspace) { const std::shared_lock lock(keyspace.shared().lock); }

Status store_spool_record(Tick& tick, const LogItem& item) {
  const std::optional<SpoolKey> key = decode_spool_key(item.row_key);
  if (!key || key->prefix != kSpoolPrefix)
    return Status::corruption("log record: the key of a spool record is ill-formed");
  if (key->is_header() && !item.row_value.empty()) {
    if (const Result<SpoolHeader> header = decode_spool_header(item.row_value); !header.ok())
      return header.status();
  }
  put_spool_record(tick.store_to_write(), *key, item.row_value);
  return {};
}

Status apply_item(Tick& tick, const LogItem& item) {
  switch (item.kind) {
    case LogItem::Kind::kRow:
      return RowMerger(tick).merge_row(item.row_key, item.row_value).status();
    case LogItem::Kind::kRangePatch:
      return RowMerger(tick).apply_range_patch(item.row_key, item.row_value, item.base);
    case LogItem::Kind::kElementPatch:
      return RowMerger(tick).apply_element_patch(item.row_key, item.row_value, item.base);
    case LogItem::Kind::kFlush:
      return RowMerger(tick).merge_flush(item.db, item.stamp).status();
    case LogItem::Kind::kPurgeWatermark:
      RowPurger(tick).raise_purge_watermark(item.stamp);
      return {};
    case LogItem::Kind::kPurge:
      return RowPurger(tick).purge_row(item.row_key, item.stamp).status();
    case LogItem::Kind::kSpoolRecord:
      break;  // only the primary that this node follows says which spools it has
  }
  return {};
}

// These speak of all rows, so they wait until a copy is complete. The node may be promoted before that.
bool needs_whole_copy(const LogItem& item) {
  return purges(item) || (item.kind == LogItem::Kind::kRow && item.row_key == site_marks_row_key());
}

// Of the primary that this node copies from.
Status merge_in(Tick& tick, std::string_view records) {
  return for_each_row(tick, records, [&](const LogItem& item) {
    if (item.kind == LogItem::Kind::kSpoolRecord) return store_spool_record(tick, item);
    return needs_whole_copy(item) ? Status() : apply_item(tick, item);
  });
}

// A head says which parts are dead, and an older head would not bring those back to life.
Status discard_in(Tick& tick, std::span<const std::string> row_keys) {
  for (const std::string& row_key : row_keys) {
    if (is_library_row(row_key)) tick.store().shared().databases.library_epoch |= 1;
    RowPurger purger(tick);
    const Result<bool> removed =
        has_subkey(row_key) ? purger.purge_row(row_key, kLastStamp, RowPurger::LiveRow::kRemove)
                            : purger.remove_value(row_key, kLastStamp);
    if (!removed.ok()) return removed.status();
  }
  return {};
}

Status take_over_item(Tick& tick, const LogItem& item) {
  if (item.is_patch()) return Status::corruption("log record: a patch can't be taken over");
  // The sender's watermark and flushes say nothing about the other rows here.
  if (item.kind != LogItem::Kind::kRow) return {};
  if (is_site_row(item.row_key)) return take_over_site_row(tick, item.row_key, item.row_value);
  return RowMerger(tick).merge_unless_purged(item.row_key, item.row_value).status();
}

}  // namespace

template <class Fill>
Status LogApplier::commit(std::optional<LogChange> change, Fill&& fill) {
  Tick tick(keyspace_);
  tick.begin_command(0, ReadTier::kDisk);  // what is drained is dead, all else is as it was sent
  tick.begin_write();
  tick.store_to_write().take_foreign_rows();
  if (change) tick.change_log(std::move(*change));
  const Status filled = fill(tick);
  return filled.ok() ? tick.commit() : filled;
}

template <class Make>
Status LogApplier::move(std::optional<HlcStamp> writes_above, Make&& make) {
  Tick tick(keyspace_);
  tick.begin_command(0, ReadTier::kDisk);
  tick.begin_write();  // the log stands still from here on
  if (writes_above) RowMerger(tick).advance_past_last_writer(*writes_above);
  LogChange change;
  change.kind = LogChange::Kind::kMove;
  change.position = make();
  change.writer = writes_above.has_value();
  tick.change_log(std::move(change));
  return tick.commit();
}

Status LogApplier::begin_lineage(const LineageId& id, HlcStamp lost_clock) {
  const Status checked = check_stamp(lost_clock, "clock");
  if (!checked.ok()) return checked;
  return move(lost_clock, [&] {
    LogPosition position = log().position();
    position.begin_lineage(id);
    return position;
  });
}

Status LogApplier::take_over(std::string_view records, RowSender sender) {
  Status role = log().check_writer();
  if (!role.ok() || sender == RowSender::kIgnored) return role;
  return commit(std::nullopt, [&](Tick& tick) {
    return for_each_row(tick, records,
                        [&](const LogItem& item) { return take_over_item(tick, item); });
  });
}

Status LogApplier::purge(HlcStamp watermark, std::span<const PurgedRow> rows) {
  const Status checked = check_stamp(watermark, "purge watermark");
  if (!checked.ok()) return checked;
  return commit(std::nullopt, [&](Tick& tick) {
    const Status role = log().check_writer();
    if (!role.ok()) return role;
    RowPurger(tick).raise_purge_watermark(watermark);
    for (const PurgedRow& row : rows) {
      const Result<bool> purged = RowPurger(tick).purge_row(row.row_key, row.stamp);
      if (!purged.ok()) return purged.status();
    }
    return Status();
  });
}

Result<LogPoint> LogApplier::pause_writes() {
  Tick tick(keyspace_);
  tick.begin_command(0, ReadTier::kDisk);
  tick.begin_write();
  if (!log().writer()) return Status::unavailable("this node follows another one");
  log().set_paused(true);
  const LogPosition position = log().position();
  return LogPoint{position.lineage(), position.offset};
}

void LogApplier::resume_writes() {
  Tick tick(keyspace_);
  tick.begin_command(0, ReadTier::kDisk);
  tick.begin_write();
  log().set_paused(false);
}

void LogApplier::fence(uint64_t generation) {
  Tick tick(keyspace_);
  tick.begin_command(0, ReadTier::kDisk);
  tick.begin_write();
  log().fence(generation);
}

Status LogApplier::hold(uint64_t generation) {
  Tick tick(keyspace_);
  tick.begin_command(0, ReadTier::kDisk);
  tick.begin_write();
  if (!log().writer()) return Status::unavailable("this node follows another one");
  log().fence(generation);
  log().set_only_judged(true);
  return tick.commit();
}

SpoolApplier LogApplier::unlogged_spools() {
  LogChange change;
  change.kind = LogChange::Kind::kNone;
  return SpoolApplier(keyspace_, change);
}

void LogApplier::release() {
  Tick tick(keyspace_);
  tick.begin_command(0, ReadTier::kDisk);
  tick.begin_write();
  log().set_only_judged(false);
}

Status LogApplier::stop_writing(Keep keep) {
  const SpoolTable::Pause pause(keyspace_.spools());
  await_commit(keyspace_);
  return move(std::nullopt, [&] {
    keyspace_.spools().spoil_open();
    if (keep == Keep::kLog) return log().position();
    LogPosition afresh;
    if (keep == Keep::kRows) afresh.owed = LogPoint{LineageId(), kAnyRow};
    return afresh;
  });
}

Status LogApplier::follow(const History& history, uint64_t offset,
                          const std::optional<LogPoint>& owed) {
  const LogPosition own = log().position();
  const bool keeps_log = !history.empty() && !own.history.empty() && offset == own.offset;
  // Chunks without a header are no garbage while the log goes on, because it may bring that header.
  const Status removed = keeps_log ? Status() : unlogged_spools().remove_garbage();
  if (!removed.ok()) return removed;
  return move(std::nullopt, [&] { return LogPosition{history, offset, owed}; });
}

Status LogApplier::append(uint64_t offset, std::string_view records) {
  LogChange change;
  change.kind = LogChange::Kind::kAppend;
  change.offset = offset;
  change.records = records;
  return commit(std::move(change), [&](Tick& tick) {
    return for_each_row(tick, records, [&](const LogItem& item) {
      if (item.kind == LogItem::Kind::kPurgeWatermark) {
        RowPurger(tick).follow_purge_watermark(item.stamp);
        return Status();
      }
      const bool is_spooled = item.kind == LogItem::Kind::kSpoolRecord;
      return is_spooled ? store_spool_record(tick, item) : apply_item(tick, item);
    });
  });
}

Status LogApplier::merge(std::string_view records, const LogPoint& source) {
  LogChange change;
  change.kind = LogChange::Kind::kMerge;
  change.owed = source;
  return commit(std::move(change), [&](Tick& tick) { return merge_in(tick, records); });
}

Status LogApplier::purge_as_told(std::string_view records) {
  LogChange change;
  change.kind = LogChange::Kind::kNone;
  return commit(std::move(change), [&](Tick& tick) {
    return for_each_item(records, [&](const LogItem& item) {
      return needs_whole_copy(item) ? apply_item(tick, item) : Status();
    });
  });
}

Status LogApplier::add_purges(std::string_view records, LogRecordBuilder* purges_of) {
  return for_each_item(records, [&](const LogItem& item) {
    if (item.kind == LogItem::Kind::kRow && needs_whole_copy(item))
      purges_of->add_row(item.row_key, item.row_value);
    if (item.kind == LogItem::Kind::kPurge) purges_of->add_purge(item.stamp, item.row_key);
    if (item.kind == LogItem::Kind::kPurgeWatermark) purges_of->add_purge_watermark(item.stamp);
    return Status();
  });
}

Status LogApplier::arrive(const History& history, uint64_t offset) {
  return move(std::nullopt, [&] { return LogPosition{history, offset, std::nullopt}; });
}

Status LogApplier::store_copy(std::string_view records, OwnRow own, const History& history,
                              uint64_t offset) {
  if (log().writer()) return Status::unavailable("this node is not a replica");
  LogChange change;
  change.kind = LogChange::Kind::kMove;
  change.position = {history, offset, std::nullopt};
  return commit(std::move(change), [&](Tick& tick) {
    return for_each_row(tick, records, [&](const LogItem& item) {
      if (item.kind == LogItem::Kind::kSpoolRecord) return store_spool_record(tick, item);
      if (item.kind == LogItem::Kind::kRow && own == OwnRow::kReplaced)
        return RowMerger(tick).replace_row(item.row_key, item.row_value).status();
      return apply_item(tick, item);
    });
  });
}

Status LogApplier::drop(std::span<const std::string> row_keys, HlcStamp watermark) {
  LogChange change;
  change.kind = LogChange::Kind::kNone;
  return commit(std::move(change), [&](Tick& tick) {
    for (const std::string& row_key : row_keys) {
      const Result<bool> purged = RowPurger(tick).purge_row(row_key, watermark);
      if (!purged.ok()) return purged.status();
    }
    return Status();
  });
}

Status LogApplier::begin_discard() {
  LogChange change;
  change.kind = LogChange::Kind::kMerge;
  change.owed = LogPoint{log().position().lineage(), kAnyRow};
  const Status owed = commit(std::move(change), [](Tick&) { return Status(); });
  return owed.ok() ? unlogged_spools().drop_all() : owed;
}

Status LogApplier::discard(std::span<const std::string> row_keys) {
  LogChange change;
  change.kind = LogChange::Kind::kNone;
  return commit(std::move(change), [&](Tick& tick) { return discard_in(tick, row_keys); });
}

Status LogApplier::raise_watermark(HlcStamp watermark) {
  const Status checked = check_stamp(watermark, "purge watermark");
  if (!checked.ok()) return checked;
  LogChange change;
  change.kind = LogChange::Kind::kNone;
  return commit(std::move(change), [&](Tick& tick) {
    // A node that has this watermark from the log knows which keys were purged, and a check must not blur that.
    if (watermark > keyspace_.purged_up_to()) RowPurger(tick).raise_purge_watermark(watermark);
    return Status();
  });
}

Status LogApplier::follow_clock(HlcStamp stamp) {
  const Status checked = check_stamp(stamp, "clock of the primary");
  if (!checked.ok()) return checked;
  LogChange change;
  change.kind = LogChange::Kind::kNone;
  const Status followed = commit(std::move(change), [&](Tick& tick) {
    RowMerger(tick).observe(stamp);
    return Status();
  });
  return followed.ok() ? keyspace_.engine().sync() : followed;
}

}  // namespace syntropy
