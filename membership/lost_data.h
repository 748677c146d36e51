// LostData: the state of a primary whose disk is empty or older than what it had published, or
// whose store isn't the one that it had published.
//
// Such a node is *hollow*: it publishes that its copy isn't complete, it serves nothing, and no node
// copies from it. Its replicas replace it as if it were FAIL. If none of them has more data, or none
// is elected within ten node timeouts, it goes on with what it has.
//
// The lost rows live on at other nodes, and new writes must win against them. So each node
// publishes a bound for its stamps (ClockFact), and stamps above that bound after a loss.
//
// Invariants
//   1. clock() never falls.
//   2. published_store() differs from store() only while active().
//
// Thread safety: belongs to one thread.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "membership/base/member_list.h"
#include "membership/election/election_view.h"

namespace syntropy {

class LostData {
 public:
  /// `store` and `clock` are those of the stored MembershipState.
  LostData(uint64_t store, HlcStamp clock)
      : store_(store), published_store_(store), clock_(clock) {}

  bool active() const { return since_.has_value(); }
  /// Must not be active(). `longest_ask_ms` is how long a candidate asks for votes of one epoch.
  void begin(TimeMs now, TimeMs node_timeout_ms, TimeMs longest_ask_ms);
  /// When the owner next asks should_end(). UINT64_MAX: not active().
  TimeMs next_deadline() const { return active() ? check_at_ : UINT64_MAX; }
  /// Whether the node should go on with what it has. If not, next_deadline() moves on.
  /// `learning`: the others have yet to tell the node what it was. `replicas` are its own.
  bool should_end(bool learning, const std::vector<ReplicaView>& replicas,
                  const OwnReplication& own, TimeMs now, TimeMs node_timeout_ms);
  /// Must be active(). Returns whether published_store() has changed.
  bool end();
  /// The node has forgotten its votes, so it gives none while a candidate may still count one.
  bool may_vote(TimeMs now) const { return now >= abstain_until_; }

  uint64_t store() const { return store_; }
  /// The former store until the loss ends, so that another restart finds the loss again.
  uint64_t published_store() const { return published_store_; }
  /// Whether the node's own record names another store. If so, the owner must call begin().
  bool detect_other_store(const MemberRecord& own);

  /// A stamp that the lost rows don't exceed. 0: the node knows of none.
  HlcStamp clock() const { return clock_; }
  /// Returns whether clock() has risen.
  bool raise_clock(HlcStamp stamp);
  /// The bound to publish when the store's clock is at `stamp`. It is `last` while that will do.
  ClockFact next_clock_bound(const ClockFact& last, HlcStamp stamp) const;

 private:
  const uint64_t store_;
  uint64_t published_store_;
  HlcStamp clock_;
  std::optional<TimeMs> since_;  // unset: no data is lost
  TimeMs check_at_ = 0;
  TimeMs abstain_until_ = 0;
};

/// Whether the clock has moved further between these two bounds than steady writes move it.
bool has_jumped(const ClockFact& before, const ClockFact& after);

/// The highest bound for stamps that `self` or a member of `shard` has published. 0: none has.
HlcStamp clock_bound_of_shard(const MemberList& members, const NodeId& self, const NodeId& shard);

/// The highest stamp, up to `limit`, that the clock of any member had reached when the member
/// published its bound. 0: there is none. `bounds` are further ones.
HlcStamp highest_published_clock(const MemberList& members, std::vector<ClockFact> bounds,
                                 HlcStamp limit);

}  // namespace syntropy
