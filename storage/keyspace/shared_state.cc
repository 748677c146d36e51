#include "storage/keyspace/shared_state.h"

#include <algorithm>
#include <utility>

namespace syntropy {

void CommittedExpiry::set_overrun(const Overrun& to) {
  // There is more to look for, below as well.
  if (to.until_ms > overrun.until_ms) settled_to.clear();
  overrun = to;
  overrun_returns.store(to.returns);
  overrun_ms.store(to.until_ms);
}

Status SharedState::check_readable() const {
  switch (records.load()) {
    case RecordsState::kLoaded:
      break;
    case RecordsState::kInstalling:
      return Status::unavailable("this node is copying the data of its primary: try again later");
    case RecordsState::kUnloaded:
      return Status::unavailable("this node could not load the data of its primary: see its log");
  }
  return {};
}

void SharedState::set_dead_rows(DeadRows to) {
  const bool kept = keeps_dead_rows();
  const DeadRows from = dead_rows.exchange(to);
  if (to != DeadRows::kDropped) {
    unsettled.keep_dead_rows();
  } else if (from != to) {
    unsettled.note_dead_rows_may_go();
  }
  if (kept == keeps_dead_rows()) return;
  // The cache may hold dead rows that compaction has dropped, and dead rows may be covered from here on. A cache
  // that has never been used keeps its knowledge of which rows are absent.
  const RowCacheStats cached = cache.stats();
  if (cached.rows + cached.ghosts + cached.misses != 0) cache.clear();
  // A follower's trees learn it from the marks of the next commit.
  if (!is_follower) listeners.reset_rows(KilledRows::kSome);
}

RowCoverage SharedState::coverage() const {
  RowCoverage now;
  now.dead_rows = keeps_dead_rows();
  for (uint32_t db = 0; db < databases.count; ++db) {
    now.flush_stamps.push_back(databases.at[db].flush_stamp.load());
  }
  now.watermark = expiry.watermark;
  now.overrun = expiry.overrun;
  now.engine = &engine;
  return now;
}

std::unique_ptr<EngineSnapshot> SharedState::take_snapshot() {
  std::unique_ptr<EngineSnapshot> snapshot = engine.snapshot();
  unsettled.wait_for(*snapshot);
  return snapshot;
}

void SharedState::set_watermark(ExpiryWatermark to) {
  // Before readers see a watermark that was set back.
  if (!to.covers(expiry.watermark.expires_at_ms, expiry.watermark.row_key))
    expiry.set_back_stamp = versions.highest();
  expiry.watermark = std::move(to);
  expiry.watermark_ms.store(expiry.watermark.expires_at_ms, std::memory_order_release);
  unsettled.note_watermark(expiry.watermark.expires_at_ms);
}

void SharedState::set_flush_stamp(uint16_t db, HlcStamp stamp, uint64_t surviving_keys) {
  databases.at[db].flush_stamp.store(stamp);
  const auto keys = static_cast<uint64_t>(std::max<int64_t>(databases.at[db].keys.load(), 0));
  unsettled.note_flush(db, stamp, keys - std::min(keys, surviving_keys));
}

}  // namespace syntropy
