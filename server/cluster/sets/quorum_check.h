// QuorumCheck: whether a primary has been without a working majority for two node timeouts
// (Raft's CheckQuorum). DiskWatch then makes it step aside.
//
// The failure detector sees nothing if a primary is cut off from most members, but a third node reaches
// all. So the primary judges itself. It needs three things to serve:
//
//   1. The lease of its shard.
//   2. The lease of its observers in the whole cluster.
//   3. Commits. A member whose disk hangs still grants leases, but it acknowledges nothing.
//
// Over slow links a lease may last only for moments. So the time with a majority only pays back the time
// without one. The links of the successor may be as slow, so that rule pauses for a hold-down after each use.
//
// Thread safety: the cluster's loop. No clock, no I/O.
#pragma once

#include <cstdint>
#include <optional>

#include "membership/membership.h"
#include "server/cluster/shipping/driver.h"

namespace syntropy {

/// For so many node timeouts, a primary doesn't step aside again for a cause that its successor may share.
inline constexpr TimeMs kHoldDownTimeouts = 30;

/// `since`: when the primary stepped aside for that cause last; unset: never.
inline bool is_held_down(std::optional<TimeMs> since, TimeMs node_timeout_ms, TimeMs now) {
  return since && now < *since + kHoldDownTimeouts * node_timeout_ms;
}

class QuorumCheck {
 public:
  /// `replication` outlives each call.
  explicit QuorumCheck(shipping::Driver& replication) : replication_(replication) {}

  /// At each alarm of the loop. Returns whether the time is up. `hands_over`: the primary has given up
  /// its lease for a manual failover.
  bool tick(const Membership& membership, bool hands_over, TimeMs node_timeout_ms, TimeMs now);
  /// The primary has stepped aside. `is_outvoted`: tick() has asked for that.
  void note_step_aside(bool is_outvoted, TimeMs now);
  /// The shard goes on with other members, so the time without a majority of the former ones counts no more.
  void note_members_reset() { leaseless_since_.reset(); }
  /// Whether there is time without a majority that has not been paid back.
  bool is_counting() const { return leaseless_since_.has_value(); }

 private:
  bool lacks_majority(const Membership& membership, bool hands_over, TimeMs node_timeout_ms,
                      TimeMs now);
  void note_commits(TimeMs now);
  void pay_back_leaseless_time(TimeMs limit_ms, TimeMs now);

  shipping::Driver& replication_;
  TimeMs ticked_at_ = 0;
  uint64_t committed_ = 0;    // LogProgress::committed at the last tick
  TimeMs progressed_at_ = 0;  // when that offset rose last, or no write waited
  /// So far before `ticked_at_` as there is time without a majority to pay back. Unset: there is none.
  std::optional<TimeMs> leaseless_since_;
  std::optional<TimeMs> stepped_aside_at_;  // last, for any cause
  std::optional<TimeMs> outvoted_at_;       // when it did so last for lack of a majority
};

}  // namespace syntropy
