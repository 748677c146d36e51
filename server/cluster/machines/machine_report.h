// MachineReport: what a front knows of its cluster of machines, for commands, problems and the dashboard.
//
// Thread safety: a value.
#pragma once

#include <cstdint>
#include <string>

#include "membership/machines/planner.h"

namespace syntropy {

struct MachineReport {
  MachineLayout layout;
  PlacementPlan plan = {};
  TimeMs at = 0;            // by the clock of the layout's times
  uint64_t rows = 0;        // that the plan's step has copied or moved
  uint64_t stalled_ms = 0;  // since the plan, or that number, has changed
  std::string error = {};   // what a node says of its part of the step; empty: nothing
};

/// With the plan for that layout, and what its nodes say of the step.
MachineReport report_machines(MachineLayout layout, TimeMs now);

}  // namespace syntropy
