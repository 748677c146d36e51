// Rounds: when a primary sends and syncs what it has appended to its log. This is the group commit of a shard.
//
// A *round* is a stretch of the log that the members receive, sync and acknowledge together. It costs each of them a
// sync and several wake-ups of threads, however short it is. So the rounds should grow with the load:
//
//   1. The next round begins only when the last one is committed, and takes all that was appended meanwhile. A round
//      that takes long holds up the next one for a timeout only, so distant members have several rounds in flight.
//   2. Clients that a round releases tend to write again at once. They would just miss the next round, so it first
//      *gathers* them. It waits until as many replies wait as did before, or for a time that grows with their number.
//   3. A *full* round begins at once. Its bytes cost more than its sync, so to wait would save little, and the primary
//      would stand idle until all its clients are released together.
//
// So a write that comes alone never waits. A few clients wait for the round under way, and are not gathered.
//
// Invariant: end() never falls.
//
// Thread safety: a value. No clock inside.
#pragma once

#include <cstddef>
#include <cstdint>

#include "server/cluster/shipping/options.h"
#include "storage/engine/commit_log.h"

namespace syntropy::shipping {

class Rounds {
 public:
  /// `options` outlives this.
  explicit Rounds(const Options& options) : options_(options) {}

  /// So many replies have begun to wait until the log is committed up to `offset`.
  void add_replies(uint64_t offset, size_t replies);
  /// Ends the present round or the gathering if it is time, and then begins a round if the log has grown.
  void advance(const LogState& log, TimeMs now);

  /// The offset up to which the log is to be sent and synced.
  uint64_t end() const { return end_; }
  /// The end of the log at which the next round is full.
  uint64_t full_at() const { return end_ + options_.round_bytes; }
  /// Before deadline() and full_at(), no round begins unless the commit point moves or so many more replies wait.
  /// 0: the next commit begins one.
  size_t missing_replies() const;
  /// When advance() is due at the latest. kNever: with the next commit.
  TimeMs deadline() const { return deadline_; }

 private:
  /// A commit leads to kUnderWay, and the commit point on to kGathering. The deadline or a full round ends both.
  enum class Phase : uint8_t { kIdle, kUnderWay, kGathering };

  const Options& options_;
  Phase phase_ = Phase::kIdle;
  TimeMs deadline_ = kNever;
  uint64_t end_ = 0;
  size_t present_replies_ = 0;   // that wait for the round that is under way
  size_t next_replies_ = 0;      // that wait for a later offset than end_
  size_t expected_replies_ = 0;  // of kGathering
};

}  // namespace syntropy::shipping
