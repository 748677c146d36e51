// Settles what a clock that was ahead has left: rows that were drained before their time.
#include <string>
#include <vector>

#include "storage/base/last_stamp.h"
#include "storage/keyspace/keyspace.h"
#include "storage/keyspace/tick.h"
#include "storage/row/counter.h"
#include "storage/row/local_keys.h"
#include "storage/row/sketch.h"

namespace syntropy {
namespace {

// An overrun that ends by itself within this time isn't worth a look at all rows.
constexpr uint64_t kShortOverrunMs = 5000;
constexpr size_t kLookedAtPerStep = 10'000;
constexpr size_t kSettledPerStep = 1000;  // the writers' lock is held that long

// Says for whoever goes by another clock that the row is dead. Nobody has deleted it: that wins over
// the row as it is, and loses against all that was written since, here or elsewhere.
void bury(TickStore& store, RowPlace& at, const RowView& row) {
  if (expiry_version_of(row).stamp >= kLastStamp) return;  // above it there is none
  RowView dead{RowKind::kTombstone, {row.version.stamp + 1, 0}, 0, {}};
  std::string payload;
  const Version expiry_version{expiry_version_of(row).stamp + 1, 0};
  if (const Result<Sketch> sketch = parse_sketch(row);
      row.kind == RowKind::kSketch && sketch.ok()) {
    return store.write_encoded(
        at, encode_sketch({row.version, 1, std::max(sketch->changed, expiry_version),
                           expiry_version, sketch->bytes}));
  }
  // Increments made elsewhere have its version: its expiry alone changes, to one long past.
  if (row.kind == RowKind::kCounter && counter_set_expiry(row, expiry_version, &payload).ok()) {
    dead = RowView{RowKind::kCounter, row.version, 1, payload};
  }
  store.write_row(at, dead);
}

/// `next`: where the search goes on; empty: no other rows are left.
void settle_rows(TickStore& store, const std::vector<std::string>& row_keys,
                 const std::string& next) {
  TickExpiry& expiry = store.expiry();
  Overrun overrun = expiry.overrun();
  overrun.returns = overrun.returns || store.shared().expiry.role == ExpiryRole::kFollower;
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

}  // namespace

// Looks for rows that were drained before their time, some at a time.
Status Keyspace::settle_overrun(uint64_t now_ms) {
  const auto must_wait = [this] {
    const ExpiryRole role = shared_.expiry.role;
    return role == ExpiryRole::kUnknown ||
           (role == ExpiryRole::kWriter && shared_.expiry.gives_slots);
  };
  if (must_wait() || overrun_ms() <= now_ms + kShortOverrunMs) return {};
  shared_.lock.lock_shared();
  const RowCoverage coverage = coverage_locked();
  const std::string from = shared_.expiry.settled_to;
  shared_.lock.unlock_shared();

  std::vector<std::string> found;
  std::string next;
  const auto at = shared_.engine.iterate(from, kRowKeysEnd, nullptr);
  size_t looked_at = 0;
  for (at->seek(from); at->valid() && next.empty(); at->next()) {
    if (looked_at++ == kLookedAtPerStep || found.size() == kSettledPerStep) next = at->key();
    const Result<RowView> row = decode_row(at->value());
    const bool early =
        row.ok() && !has_subkey(at->key()) && coverage.drained_early(*row, at->key());
    if (early && next.empty()) found.emplace_back(at->key());
  }
  if (!at->status().ok()) return at->status();

  Tick tick(*this);
  tick.begin_command(now_ms, ReadTier::kDisk);
  tick.begin_write();
  if (must_wait()) return tick.commit();
  // Somebody else was here, or the clock was set back again.
  if (shared_.expiry.settled_to != from || tick.store().expiry().overrun() != coverage.overrun)
    return tick.commit();
  if (next.empty()) {
    // It may hold rows that compaction has removed while they were taken for expired.
    const size_t capacity = shared_.cache.capacity();
    shared_.cache.set_capacity(0);
    shared_.cache.set_capacity(capacity);
  }
  settle_rows(tick.store_to_write(), found, next);
  const Status committed = tick.commit();
  // Another node is to take this one's place, or slots are about to go.
  return committed.is(StatusCode::kUnavailable) ? Status() : committed;
}

}  // namespace syntropy
