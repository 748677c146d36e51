// DiskWatch: a primary whose disk can't keep up leaves its place to a replica.
//
// The loop answers its peers without the disk, so the failure detector sees nothing. The primary judges
// itself instead, and becomes *unfit* (Membership::set_unfit()) in these cases:
//
//   its disk                                                   because
//   has been slow for a node timeout, and the replicas sync    they would serve much better; if all disks
//   kQuickerFactor times as fast                               are slow, a failover gains nothing
//   has not answered one call for two node timeouts            it may be the reason why no replica follows
//   has been failing for three seconds                         the engine's own recovery has had its time
//
// To compare, the primary times how long its replicas take to sync what it sends them (Primary::sync_ms_of()).
//
// A primary whose disk has been down to its reserve for a node timeout can still take part in a manual
// failover. So it hands over in that way, if its successor could take writes that add data.
//
// A primary is unfit too when it lacks a working majority (quorum_check.h).
//
// Invariants
//   1. A primary becomes unfit only while the other nodes could replace it without its vote, or while its
//      hung disk would hold up the clients of other members for good.
//   2. A disk that is merely slow makes a node unfit at most once in kHoldDownTimeouts node timeouts.
//
// Thread safety: the cluster's loop. No clock, no I/O.
#pragma once

#include <optional>

#include "membership/membership.h"
#include "server/cluster/sets/quorum_check.h"
#include "server/cluster/sets/succession.h"
#include "server/cluster/shipping/driver.h"
#include "storage/base/status.h"
#include "storage/engine/engine.h"

namespace syntropy {

class DiskWatch {
 public:
  /// A call to the disk is slow from this time on.
  static constexpr TimeMs kSlowMs = 250;
  static constexpr TimeMs kQuickerFactor = 4;

  /// `replication` is stopped before this goes. `succession` outlives this.
  DiskWatch(shipping::Driver& replication, Succession& succession)
      : replication_(replication), succession_(succession), quorum_check_(replication) {}

  struct Duties {
    bool hands_over = false;  // in a manual failover, for which the primary has given up its lease
    bool has_relay_links = false;  // other members pass their clients on to it
  };

  /// At each alarm of the loop. `health` is the engine's.
  void tick(Membership& membership, const DiskActivity& disk, const Status& health, Duties duties,
            TimeMs node_timeout_ms, TimeMs now);
  /// See QuorumCheck::note_members_reset().
  void note_members_reset() { quorum_check_.note_members_reset(); }
  /// UINT64_MAX: the loop's other alarms are enough.
  TimeMs next_deadline() const { return look_at_; }

 private:
  void measure(const DiskActivity& disk, TimeMs now);
  bool is_outpaced(const Membership& membership, const DiskActivity& disk, TimeMs node_timeout_ms,
                   TimeMs now);
  void hand_over_if_full(const Membership& membership, TimeMs node_timeout_ms, TimeMs now);

  shipping::Driver& replication_;
  Succession& succession_;
  QuorumCheck quorum_check_;
  TimeMs look_at_ = UINT64_MAX;
  uint64_t syncs_ = 0;        // DiskActivity::syncs at the last tick
  TimeMs counted_until_ = 0;  // in behind_ms_
  TimeMs behind_ms_ = 0;  // of slow calls, since a quick sync here or a slow one at the replicas
  std::optional<TimeMs> failing_since_;
  std::optional<TimeMs> full_since_;  // as a primary, and since its last attempt to hand over
  std::optional<TimeMs> unfit_at_;    // when the node became unfit last
  std::optional<TimeMs> slow_at_;     // when it became unfit last for a disk that was merely slow
};

}  // namespace syntropy
