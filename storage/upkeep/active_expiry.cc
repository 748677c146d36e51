#include "storage/upkeep/active_expiry.h"

#include <string>
#include <vector>

#include "storage/base/last_stamp.h"
#include "storage/keyspace/keyspace.h"
#include "storage/keyspace/large/field_counts.h"
#include "storage/keyspace/tick.h"
#include "storage/row/local_keys.h"
#include "storage/upkeep/dead_row_change.h"

namespace syntropy {
namespace {

// An overrun that ends by itself within this time isn't worth a look at all rows.
constexpr uint64_t kShortOverrunMs = 5000;
constexpr size_t kOverrunRowsPerStep = 10'000;
constexpr size_t kSettledPerStep = 1000;  // the writers' lock is held that long

// Writes that the row is dead, so that it stays dead without the overrun. No client has deleted the key, so the
// new version wins over the row as it is, and loses against all later writes, here or elsewhere.
void bury(TickStore& store, RowPlace& at, const RowView& row) {
  if (expiry_version_of(row).stamp >= kLastStamp) return;  // above it there is none
  RowView dead = row;
  std::string payload;
  const Version expiry_version{expiry_version_of(row).stamp + 1, 0};
  // Changes made elsewhere may keep the row's version. Then only its expiry changes, to one long past.
  const bool keeps_version =
      accumulates(row.kind) || (row.kind == RowKind::kString && store.shared().keeps_dead_rows());
  if (!keeps_version || !set_row_expiry(&dead, expiry_version, 1, &payload).ok())
    dead = {RowKind::kTombstone, {row.version.stamp + 1, 0}, 0, {}};
  store.write_row(at, dead);
}

/// `next`: where the search goes on; empty: no other rows are left.
void settle_rows(TickStore& store, const std::vector<std::string>& row_keys,
                 const std::string& next) {
  TickExpiry& expiry = store.expiry();
  Overrun overrun = expiry.overrun();
  // One wrong clock must not delete keys at all sites.
  overrun.returns = overrun.returns || store.shared().site.is_linked();
  for (const std::string& row_key : row_keys) {
    const Result<RowPlace*> at = store.locate_given(row_key);
    if (!at.ok() || !(*at)->row) continue;
    const Result<RowView> row = decode_row((*at)->row->value());
    if (!row.ok() || !store.counts(*row, (*at)->db, row_key)) continue;
    if (!expiry.drained_early(*row, row_key)) continue;
    if (overrun.returns) {
      expiry.recount({row->expires_at_ms, row->version.stamp, (*at)->db, (*at)->hash, row_key});
    } else {
      bury(store, **at, *row);
    }
  }
  expiry.settle_up_to(next, next.empty() ? Overrun{} : overrun);
}

// Looks for rows that were drained before their time, some at a time.
Status settle_overrun(Keyspace& keyspace, uint64_t now_ms) {
  SharedState& shared = keyspace.shared();
  // A follower may hold rows that compaction has dropped here. Only the overrun keeps those dead.
  if (shared.member_log != nullptr && !shared.keeps_dead_rows() && !shared.expiry.overrun_returns)
    return {};
  if (keyspace.overrun_ms() <= now_ms + kShortOverrunMs) return {};
  shared.lock.lock_shared();
  const RowCoverage coverage = shared.coverage();
  const std::string from = shared.expiry.settled_to;
  shared.lock.unlock_shared();

  std::vector<std::string> found;
  std::string next;
  const auto at = shared.engine.iterate(from, kRowKeysEnd, nullptr);
  size_t looked_at = 0;
  for (at->seek(from); at->valid() && next.empty(); at->next()) {
    if (looked_at++ == kOverrunRowsPerStep || found.size() == kSettledPerStep) next = at->key();
    const Result<RowView> row = decode_row(at->value());
    const bool early =
        row.ok() && !has_subkey(at->key()) && coverage.drained_early(*row, at->key());
    if (early && next.empty()) found.emplace_back(at->key());
  }
  if (!at->status().ok()) return at->status();

  Tick tick(keyspace);
  tick.begin_command(now_ms, ReadTier::kDisk);
  tick.begin_write();
  if (!shared.may_drain()) return tick.commit();
  // Another thread has settled these rows, or the clock was set back again.
  if (shared.expiry.settled_to != from || tick.store().expiry().overrun() != coverage.overrun)
    return tick.commit();
  if (next.empty()) {
    // The cache may hold rows that compaction has removed while they were taken for expired.
    const size_t capacity = shared.cache.capacity();
    shared.cache.set_capacity(0);
    shared.cache.set_capacity(capacity);
  }
  settle_rows(tick.store_to_write(), found, next);
  const Status committed = tick.commit();
  // Another node is to take this one's place, or slots are about to go.
  return committed.is(StatusCode::kUnavailable) ? Status() : committed;
}

}  // namespace

Result<uint64_t> expire_due(Keyspace& keyspace, uint64_t now_ms, uint64_t limit) {
  if (keyspace.is_follower()) {
    keyspace.fields().count_some(keyspace.shared());
    return uint64_t{0};
  }
  // An iterator first sorts the local records that were written since the last one. After a long
  // write these are many, so this one does it while no writer has to wait.
  (void)keyspace.engine().iterate(expiry_position(0), expiry_position(1), nullptr);
  keyspace.fields().count_some(keyspace.shared());
  Tick tick(keyspace);
  tick.begin_command(now_ms, ReadTier::kDisk);
  tick.begin_background_write();
  const uint64_t drained = tick.drain_expired(limit);
  if (!tick.error().ok()) return tick.error();
  Status committed = tick.commit();
  if (committed.ok() && keyspace.overrun_ms() != 0) committed = settle_overrun(keyspace, now_ms);
  if (committed.ok()) committed = step_dead_row_change(keyspace, now_ms);
  if (!committed.ok()) return committed;
  return drained;
}

}  // namespace syntropy
