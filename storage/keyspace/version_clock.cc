#include "storage/keyspace/version_clock.h"

#include <algorithm>
#include <memory>
#include <optional>

#include "storage/row/local_records.h"

namespace syntropy {

VersionClock::VersionClock(Clock& clock, const Stored& stored, uint64_t max_drift_ms)
    : clock_(clock),
      writer_(stored.writer),
      hlc_(stored.bound, HlcOptions{.max_drift_ms = max_drift_ms}),
      ahead_stamp_(stored.ahead),
      committed_(highest()),
      committed_last_(last()) {}

HlcStamp VersionClock::stamp_above(HlcStamp floor) {
  const uint64_t wall_ms = clock_.wall_ms();
  while (true) {
    if (!hlc_.wants_bound(wall_ms)) {
      if (std::optional<HlcStamp> stamp = hlc_.next_above(floor, wall_ms)) {
        if (*stamp > hlc_.last()) note_ahead(*stamp);
        return *stamp;
      }
    }
    // The bound goes into the same batch as the rows stamped below it: after a crash the store has
    // both or neither.
    unsaved_bound_ = hlc_.bound_to_persist(wall_ms);
    hlc_.bound_persisted(unsaved_bound_);
  }
}

void VersionClock::follow(HlcStamp remote) {
  if (remote > newest_remote_) {
    // An earlier stamp that came quickly says more about the other clock than one that was held up. A
    // greater gap means that it was set back, or stands still.
    constexpr uint64_t kLongestDelayUs = 1'000'000;
    const uint64_t now_us = clock_.boottime_us();
    const uint64_t due_us = newest_remote_at_us_ + 1000 * (hlc_ms(remote) - hlc_ms(newest_remote_));
    newest_remote_at_us_ = due_us < now_us && now_us - due_us <= kLongestDelayUs ? due_us : now_us;
    newest_remote_ = remote;
    newest_remote_wall_ms_ = clock_.wall_ms();
  }
  if (remote <= hlc_.last()) return;
  const uint64_t wall_ms = clock_.wall_ms();
  if (!hlc_.observe(remote, wall_ms)) {
    refusals_.store(hlc_.refusals(), std::memory_order_relaxed);
    worst_drift_ms_.store(hlc_.worst_drift_ms(), std::memory_order_relaxed);
    note_ahead(remote);
    return;
  }
  // After a restart, too, no stored row may be above the clock (flush_db() counts on it).
  if (hlc_.last() <= hlc_.bound()) return;
  unsaved_bound_ = hlc_.bound_to_persist(wall_ms);
  hlc_.bound_persisted(unsaved_bound_);
}

void VersionClock::note_ahead(HlcStamp stamp) {
  if (stamp <= ahead_stamp_) return;
  ahead_stamp_ = stamp;
  ahead_unsaved_ = true;
}

void VersionClock::advance_past_last_writer() {
  if (newest_remote_ != 0) {
    const uint64_t wall_ms = clock_.wall_ms();
    // Of time for which this machine was frozen the date alone knows (server/cluster/clock_watch.h).
    const uint64_t passed_us =
        std::max(clock_.boottime_us() - newest_remote_at_us_,
                 1000 * (wall_ms - std::min(wall_ms, newest_remote_wall_ms_)));
    constexpr uint64_t kTransitMs = 20;  // from the other node's clock to this store, across zones
    const uint64_t by_now_ms = hlc_ms(newest_remote_) + passed_us / 1000 + kTransitMs;
    follow(hlc_stamp(std::min(by_now_ms, kHlcMaxMs), 0));
  }
  const HlcStamp now = stamp_above(0);
  reign_floor_ = ahead_stamp_;
  unheard_since_.store(now);
  unheard_up_to_.store(std::max(now, ahead_stamp_));
}

void VersionClock::refresh(Engine& engine) {
  const uint64_t wall_ms = clock_.wall_ms();
  // A write that came to nothing may have left a bound unsaved. It must not replace a later one.
  const HlcStamp bound =
      hlc_.wants_bound(wall_ms) ? hlc_.bound_to_persist(wall_ms) : unsaved_bound_;
  if (bound != 0) {
    const std::unique_ptr<EngineBatch> batch = engine.new_batch();
    batch->put(clock_record_key(), encode_u64(bound));
    if (!engine.write(*batch).ok()) return;
    hlc_.bound_persisted(bound);
    unsaved_bound_ = 0;
  }
  (void)hlc_.next(wall_ms);
}

void VersionClock::expect_unheard() {
  unheard_since_.store(UINT64_MAX);
  unheard_up_to_.store(UINT64_MAX);
}

bool VersionClock::all_heard(HlcStamp proved) {
  HlcStamp up_to = unheard_up_to_.load();
  // If more is expected meanwhile, that stays.
  return proved >= unheard_since_.load() && unheard_up_to_.compare_exchange_strong(up_to, 0);
}

void VersionClock::save(EngineBatch& batch) const {
  if (unsaved_bound_ != 0) batch.put(clock_record_key(), encode_u64(unsaved_bound_));
  if (ahead_unsaved_) batch.put(ahead_record_key(), encode_u64(ahead_stamp_));
}

void VersionClock::saved() {
  unsaved_bound_ = 0;
  ahead_unsaved_ = false;
  committed_.store(highest());
  committed_last_.store(last(), std::memory_order_release);
}

}  // namespace syntropy
