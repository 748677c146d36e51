// What the planner will do if every step succeeds and nothing else happens, and the words for that.
//
// Thread safety: pure functions.
#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "membership/machines/planner.h"

namespace syntropy {

/// Changes the layout as the nodes would. `step` is the planner's for that layout.
void apply_step(const PlacementStep& step, MachineLayout* layout);

/// A sentence without its full stop. It may name the step of another node's layout.
std::string describe_step(const PlacementStep& step, const MachineLayout& layout);
/// Completes "the planner waits, because". Empty for Obstacle::kNone.
std::string describe_obstacle(PlacementPlan::Obstacle obstacle, const MachineLayout& layout);

struct PlacementForecast {
  std::vector<std::string> steps;  // without those that only start an empty node or wait
  std::vector<NodeId> starts;      // the machines that start an empty node for them
  bool has_more = false;           // there are more than were asked for
  PlacementPlan::Obstacle obstacle = PlacementPlan::Obstacle::kNone;  // behind the last step
  MachineLayout end;
};

/// It passes over a pause, and doesn't wait for an archiver.
PlacementForecast forecast_placement(MachineLayout layout, size_t max_steps);

}  // namespace syntropy
