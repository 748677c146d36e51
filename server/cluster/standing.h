// ShardStanding: how a node stands in its shard. /readyz, the problems and `syntropy cluster recover` go
// by it. StandingWatch makes it.
//
// A member is *ready* if a write through it can commit, and the next member may be stopped:
//
//   1. It reaches its primary, and has caught up with it.
//   2. A majority of the members is there.
//   3. It counts in that majority, and its id from before it lost its disk doesn't count any more.
//
// A request waits through a failover and then commits. So 1 and 2 hold for two node timeouts after they
// were last seen to hold, and the members that survive a primary stay ready. Another member that is down
// takes only the margin away.
//
// Thread safety: ShardStanding is a value. StandingWatch belongs to the cluster's loop, but standing() may
// be called from any thread. No clock, no I/O.
#pragma once

#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "membership/membership.h"

namespace syntropy {

struct ShardStanding {
  /// Whether the node counts in the majorities of its shard. The first that applies.
  enum class VoteState : uint8_t {
    kRecovering,   // it is a member that may have lost writes, until it has caught up
    kJoining,      // it is no member yet, or the change that adds it has not ended
    kOldIdCounts,  // `old_id` is still a member
    kBehind,       // it is a replica that has not caught up with this primary
    kCounts,
  };

  NodeId self;
  NodeId shard;
  ShardConfig config;                   // as this node has stored it
  std::vector<NodeId> hosted_voters;    // the nodes of `config` that are hosted witnesses
  std::vector<WitnessVoter> witnesses;  // that this node hosts for other shards
  bool is_recovering = false;           // ShardState::recovering
  std::optional<LogMark> log;           // unset: the node has no complete copy
  VoteState vote = VoteState::kCounts;
  NodeId old_id;
  bool reaches_primary = true;  // true of a primary
  bool has_majority = true;
  std::string missing;  // the names of the members that don't follow; on a replica, that are silent
  bool has_margin = true;  // a majority would be left if one more member stopped

  bool is_ready() const { return vote == VoteState::kCounts && reaches_primary && has_majority; }
};

class StandingWatch {
 public:
  /// Each message of membership that the node receives.
  void note_message(const Membership& membership, const NodeId& from, const Message& message,
                    TimeMs now);
  /// Whether review() should be called. Ask several times per node timeout.
  bool is_due(TimeMs now) const { return now >= review_at_; }
  /// `relays`: a replica can pass clients on, or doesn't have to.
  /// Returns true once when the primary, which sends several messages per node timeout, has sent none
  /// for two.
  bool review(const Membership& membership, const OwnReplication& own, bool relays,
              TimeMs node_timeout_ms, TimeMs now);
  /// Null before the first review().
  std::shared_ptr<const ShardStanding> standing() const {
    const std::lock_guard lock(mutex_);
    return standing_;
  }
  /// If the node has gone to another shard since the last review, it is joining until the next one.
  void note_shard(const NodeId& shard);

 private:
  ShardStanding::VoteState review_vote(const Membership& membership, const NodeId& old_id);

  // When each was last so. Unset: not since the start.
  std::optional<TimeMs> heard_at_;      // a message came from the primary itself
  std::optional<TimeMs> reached_at_;    // `heard_at_`, while clients could be passed on
  std::optional<TimeMs> caught_up_at_;  // by the word of the primary
  std::optional<TimeMs> majority_at_;
  TimeMs review_at_ = 0;
  bool has_joined_ = false;   // it has seen a config with itself and no change under way
  mutable std::mutex mutex_;  // guards standing_
  std::shared_ptr<const ShardStanding> standing_;
};

}  // namespace syntropy
