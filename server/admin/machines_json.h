// The machines of a cluster as JSON, for the dashboard and `syntropy status --json`.
//
// Thread safety: a pure function.
#pragma once

#include <nlohmann/json.hpp>

#include "server/services/health/machine_view.h"

namespace syntropy {

/// Null if the cluster has no machines.
inline nlohmann::json machines_json(const MachineView& view) {
  if (view.machines.empty()) return nullptr;
  nlohmann::json machines;
  machines["list"] = view.machines;
  machines["step"] = view.step;
  machines["progress"] = view.progress;
  machines["next"] = view.next_steps;
  machines["has_more"] = view.has_more_steps;
  machines["obstacle"] = view.obstacle;
  return machines;
}

}  // namespace syntropy
