#include "storage/keyspace/version_clock.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <utility>

#include "storage/row/local_records.h"

namespace syntropy {

VersionClock::VersionClock(Clock& clock, const Stored& stored, uint64_t max_drift_ms)
    : clock_(clock),
      writer_(stored.writer),
      hlc_(stored.bound, HlcOptions{.max_drift_ms = max_drift_ms}),
      ahead_stamp_(stored.ahead),
      promised_(stored.promised),
      committed_(highest()),
      committed_last_(last()) {}

void VersionClock::load(HlcStamp bound, HlcStamp ahead) {
  // The next stamp needs a new bound, so its batch stores one, whatever a truncation has taken.
  hlc_.set_back(std::max(hlc_.last(), bound));
  unsaved_bound_ = 0;
  ahead_unsaved_ = ahead_stamp_ > ahead;
  ahead_stamp_ = std::max(ahead_stamp_, ahead);
  committed_.store(highest());
}

void VersionClock::note_leader(HlcStamp stamp) {
  if (stamp > newest_remote_) time_remote(stamp);
  set_committed_last(stamp);
}

void VersionClock::promise(HlcStamp stamp) {
  promise_unsaved_ = promise_unsaved_ || stamp > promised_;
  promised_ = std::max(promised_, stamp);
}

// The date may as well be wrong now, as on a device without a battery. So the promise stays the floor.
void VersionClock::mend_lead(uint64_t wall_ms) {
  if (promised_ == 0 || !hlc_.is_too_far_ahead(std::max(wall_ms, hlc_ms(promised_)))) return;
  note_ahead(hlc_.last());
  hlc_.set_back(std::max(promised_, hlc_stamp(wall_ms, 0)));
}

HlcStamp VersionClock::stamp_above(HlcStamp floor, uint64_t wall_ms) {
  mend_lead(wall_ms);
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

// An earlier stamp that came quickly says more about the other clock than one that was held up. If stamps
// stay late by more than a second, that clock was set back, or stands still. But right after a silence
// they are a backlog, and the rest of it may never come.
void VersionClock::time_remote(HlcStamp remote) {
  constexpr uint64_t kLongestDelayUs = 1'000'000;
  const uint64_t now_us = clock_.boottime_us();
  const uint64_t due_us = newest_remote_at_us_ + 1000 * (hlc_ms(remote) - hlc_ms(newest_remote_));
  const bool ends_silence = now_us - std::exchange(heard_at_us_, now_us) > kLongestDelayUs;
  if (ends_silence && !is_late_) backlog_until_us_ = now_us + kLongestDelayUs;
  is_late_ = due_us < now_us && now_us - due_us > kLongestDelayUs;
  const bool was_held_up = due_us < now_us && (!is_late_ || now_us < backlog_until_us_);
  newest_remote_at_us_ = was_held_up ? due_us : now_us;
  newest_remote_ = remote;
  newest_remote_wall_ms_ = clock_.wall_ms();
}

void VersionClock::follow(HlcStamp remote) {
  if (remote > newest_remote_) time_remote(remote);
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

// 0: no stamp has come.
uint64_t VersionClock::remote_ms_by_now() const {
  // From the leader's clock to the replay here, across zones: the commit, its acknowledgement and the commit point.
  constexpr uint64_t kTransitMs = 60;
  if (newest_remote_ == 0) return 0;
  const uint64_t wall_ms = clock_.wall_ms();
  // Of time for which this machine was frozen the date alone knows (server/cluster/clock_watch.h).
  const uint64_t passed_us = std::max(clock_.boottime_us() - newest_remote_at_us_,
                                      1000 * (wall_ms - std::min(wall_ms, newest_remote_wall_ms_)));
  return std::min(hlc_ms(newest_remote_) + passed_us / 1000 + kTransitMs, kHlcMaxMs);
}

void VersionClock::advance_past_last_writer(HlcStamp known) {
  // `known` may be old, and must not pass for a sign that the other clock stands still.
  uint64_t remote_ms = remote_ms_by_now();
  follow(known);
  remote_ms = std::max(remote_ms, remote_ms_by_now());
  follow(hlc_stamp(remote_ms, 0));
  (void)stamp_above(0);  // moves the clock to the present, and mends a lead
  // A site of one node has no former writer to beat.
  reign_floor_ = promised_ != 0 ? 0 : ahead_stamp_;
}

void VersionClock::refresh(Engine& engine) {
  const uint64_t wall_ms = clock_.wall_ms();
  // A write that came to nothing may have left a bound unsaved. It must not replace a later one.
  const HlcStamp bound =
      hlc_.wants_bound(wall_ms) ? hlc_.bound_to_persist(wall_ms) : unsaved_bound_;
  if (bound != 0) {
    const std::unique_ptr<EngineBatch> batch = engine.new_batch();
    save(*batch);  // a bound that has gone back needs the stamp that is ahead
    batch->put(clock_record_key(), encode_u64(bound));
    if (!engine.write(*batch).ok()) return;
    hlc_.bound_persisted(bound);
    unsaved_bound_ = 0;
  }
  (void)hlc_.next(wall_ms);
}

void VersionClock::save(EngineBatch& batch) const {
  if (unsaved_bound_ != 0) batch.put(clock_record_key(), encode_u64(unsaved_bound_));
  if (ahead_unsaved_) batch.put(ahead_record_key(), encode_u64(ahead_stamp_));
  if (promise_unsaved_) batch.put(promise_record_key(), encode_u64(promised_));
}

void VersionClock::save_last(EngineBatch& batch) {
  // A stamp after this needs a new bound.
  hlc_.set_back(hlc_.last());
  unsaved_bound_ = hlc_.last();
  save(batch);
}

void VersionClock::saved() {
  unsaved_bound_ = 0;
  ahead_unsaved_ = promise_unsaved_ = false;
  committed_.store(highest());
  committed_last_.store(last(), std::memory_order_release);
}

}  // namespace syntropy
