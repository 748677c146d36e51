// HealthWatch: when the nodes of a simulation were sound and connected, as docs/guarantees.md defines
// these words. It only gathers facts. What they excuse is in excuses.h.
//
// Thread safety: none.
#pragma once

#include <vector>

#include "tests/simulation/node_bits.h"
#include "tests/simulation/sim_node.h"

namespace syntropy::testing {

class World;

class HealthWatch {
 public:
  /// A disk is sound up to the first delay of its syncs. From the second on, its primary hands over.
  static constexpr TimeMs kQuickSyncMs = 50;
  static constexpr TimeMs kSlowSyncMs = 1500;

  /// The world outlives this, and has at most kMaxWatchedNodes nodes if look() is called.
  explicit HealthWatch(World& world) : world_(world) {}

  /// More often than the shortest fault lasts.
  void look();

  // The following are about the whole time from `since` to the last look().

  /// Each set of nodes that were sound and connected. The empty set is among them.
  std::vector<NodeBits> sound_groups(TimeMs since) const;
  /// By node: the nodes whose address it may not have known.
  std::vector<NodeBits> unknown_addresses(TimeMs since) const;
  /// The nodes that were primaries when a fault of their own or of one of their links began.
  NodeBits hit_primaries(TimeMs since) const { return hit_primaries_.since(since); }
  /// The nodes whose disks were down to their reserve at some moment.
  NodeBits at_reserve(TimeMs since) const { return at_reserve_.since(since); }
  /// The nodes that were primaries when their disks came down to their reserve.
  NodeBits filled_primaries(TimeMs since) const { return filled_primaries_.since(since); }
  /// When all nodes were last sound and connected. 0: never.
  TimeMs faultless_at() const { return faultless_at_; }

 private:
  /// What is wrong from one node to each node. Its own bit says that it is not sound.
  struct Faults {
    NodeBits present = 0;
    NodeTimes times;
    NodeTimes unknown_addresses;
  };

  bool is_sound(SimNode& node) const;
  bool is_connected(const SimNode& from, const SimNode& to) const;
  bool may_lack_address(const SimNode& from, const SimNode& to) const;

  World& world_;
  std::vector<Faults> faults_;  // by node
  NodeBits primaries_ = 0;      // at the last look
  NodeBits full_ = 0;           // at the last look
  NodeTimes hit_primaries_;
  NodeTimes at_reserve_;
  NodeTimes filled_primaries_;
  TimeMs faultless_at_ = 0;
};

}  // namespace syntropy::testing
