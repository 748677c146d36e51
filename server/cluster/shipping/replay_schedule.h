// ReplaySchedule: when a replica replays its log, and when the reads that wait for that go on.
//
// Clients wait for appends, and mostly nobody waits for the replay. So the replay runs in batches behind them:
//
//   1. Committed bytes wait for replay_delay_ms, unless they fill a batch or a read waits.
//   2. While both are due, an append and a batch take turns.
//   3. If the replica has caught up and has more than max_replay_lag_bytes to replay, each append waits for the
//      replay of twice the bytes of the last one. So the lag shrinks, and no append waits for all of it.
//
// Thread safety: one thread. No clock, no I/O.
#pragma once

#include <cstdint>
#include <deque>
#include <vector>

#include "server/cluster/replication/readability.h"
#include "server/cluster/shipping/options.h"
#include "storage/engine/commit_log.h"

namespace syntropy::shipping {

/// Of a read that needs the log up to `offset`.
Readability readability_of(const LogState& state, uint64_t offset);

class ReplaySchedule {
 public:
  /// `options` outlive this.
  explicit ReplaySchedule(const Options& options) : options_(options) {}

  /// Whether the store's next job is a batch. `has_append`: an append could run in its place.
  bool is_due(const LogState& state, bool has_append, TimeMs now);
  /// Whether rule 3 holds the next append back.
  bool delays_append(const LogState& state) const;
  /// `has_caught_up`: the replica has had all of its primary's log at some moment of this conversation.
  void appended(const LogState& state, uint64_t bytes, bool has_caught_up);
  /// A batch has ended. The next one waits until `not_before`, or until reset().
  void replayed(TimeMs not_before);
  /// When is_due() may change by time alone.
  TimeMs next_batch_at() const { return batch_at_; }
  /// The log is about to be truncated or replaced.
  void reset();

  /// A read begins to wait for all that is synced now.
  void add_read(const LogState& state, TimeMs now);
  /// Appends an outcome for each read that waits no longer, the oldest first. `may_commit`: a primary can still
  /// tell that more is committed.
  void take_reads(const LogState& state, bool may_commit, TimeMs now,
                  std::vector<Readability>* out);
  TimeMs next_read_deadline() const { return reads_.empty() ? kNever : reads_.front().deadline; }

 private:
  struct Read {
    uint64_t offset = 0;
    TimeMs deadline = 0;
  };

  const Options& options_;
  TimeMs batch_at_ = kNever;  // kNever: there is nothing to replay
  TimeMs not_before_ = 0;
  bool has_turn_ = false;   // the store's last job was an append
  uint64_t owed_to_ = 0;    // rule 3: the next append waits for the replay up to here
  std::deque<Read> reads_;  // oldest first
};

}  // namespace syntropy::shipping
