// LayoutWatch: reads the MachineLayout from a node's gossip, and remembers who has been silent since when.
//
// Two rules keep faults from causing a storm of copies:
//
//   1. While a third of the machines or more are silent, nothing counts as lost. The cause is then more
//      likely the network. That holds for two node timeouts more, because the machines return one by one.
//   2. A machine that returns again and again is on *probation*: it still counts as silent for a while. That
//      time doubles whenever the machine falls silent after its probation has ended.
//
// Thread safety: as the Membership. No clock, no I/O.
#pragma once

#include <map>
#include <optional>

#include "membership/machines/layout.h"
#include "membership/membership.h"

namespace syntropy {

class LayoutWatch {
 public:
  /// Takes time in proportion to the members. Silence is measured from the first call that sees it.
  MachineLayout view(const Membership& membership, TimeMs now);

 private:
  struct Absence {
    std::optional<TimeMs> since;  // unset: the member is heard
    TimeMs returned_at = 0;
    unsigned returns = 0;  // that ended a silence after a probation, with no long rest between
    bool is_listed = false;
  };

  const Absence& note(const Membership& membership, const NodeId& id, TimeMs now);
  void add_machines(const Membership& membership, TimeMs now, MachineLayout* layout);
  void find_lost_machines(const Membership& membership, TimeMs now, MachineLayout* layout);
  void add_nodes(const Membership& membership, TimeMs now, MachineLayout* layout);

  std::map<NodeId, Absence> absences_;
  TimeMs many_silent_until_ = 0;
};

/// The order of the longest running front that is heard and has one.
PlacementStep present_order(const Membership& membership);
/// The longest running front that is heard and stays. No node: there is none.
NodeId find_planner(const Membership& membership, const MachineLayout& layout);

}  // namespace syntropy
