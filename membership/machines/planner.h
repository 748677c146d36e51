// The planner: a pure function from the layout of a cluster of machines to its next step.
//
// It remembers nothing, so a successor goes on from what it sees. A step that is under way shows in the
// layout, and is planned again until it has ended. The first rule that gives a step decides:
//
//   1. There are more shards than the machines lead, and no copy is missing: move the slots out of one.
//   2. A shard has members on fewer than three machines that stay: add one. Take a new zone if possible,
//      and then the machine with the fewest members. A machine receives one copy at a time.
//   3. A shard has three complete members without one of its members: drop a lost or leaving one, or else
//      the one on the fullest machine. A primary hands over first.
//   4. A shard has no slots, and is too many or has lost a member: drop its members. Else give it three.
//   5. A lost or leaving machine has no members: dismiss it.
//   6. A member is silent, a copy is not complete, or slots move: nothing more.
//   7. There are too few shards: open one.
//   8. A shard is more than 2% off its share: move slots.
//   9. A shard could gain a zone, or two machines differ by two members: add a member. Rule 3 goes on.
//  10. Two machines differ by two primaries: hand over, along a chain of shards if need be.
//  11. Dismiss an empty node that no rule has wanted.
//
// Ties are broken by ids, which no step changes. Otherwise the rules could go round in circles.
//
// Invariants
//   1. No step leaves a shard with slots on fewer than three machines that have a complete member.
//   2. No step begins that would fill a disk beyond kMaxDiskPercent.
//
// Thread safety: a pure function.
#pragma once

#include <cstdint>

#include "membership/machines/layout.h"

namespace syntropy {

inline constexpr uint64_t kMaxDiskPercent = 80;

struct PlacementPlan {
  /// Why the layout is not as it should be, and no step mends that.
  enum class Obstacle : uint8_t {
    kNone,
    kUnmanaged,       // a member is on no machine
    kPaused,          // by `machine-placement no`
    kUnownedSlots,    // the cluster has yet to be founded, or has lost a shard
    kTooFewMachines,  // fewer than three stay and are up
    kNoRoom,          // a disk would be too full, or a machine has no free port
    kSilentMember,
    kArchiver,  // `step` would leave a gap in the archive, so it waits until the archiver has come
  };

  PlacementStep step = {};
  Obstacle obstacle = Obstacle::kNone;

  /// What the nodes are to do now.
  PlacementStep order() const { return obstacle == Obstacle::kNone ? step : PlacementStep(); }
  bool is_settled() const { return !step && obstacle == Obstacle::kNone; }
};

PlacementPlan plan_placement(const MachineLayout& layout);

}  // namespace syntropy
