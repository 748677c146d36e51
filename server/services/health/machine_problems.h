// The problems that a front sees in its cluster of machines.
//
// Thread safety: a pure function.
#pragma once

#include <vector>

#include "server/cluster/machines/machine_report.h"
#include "server/services/health/problems.h"

namespace syntropy {

/// Each names the machine or the node that it concerns, so all fronts list the same ones.
std::vector<HealthProblem> machine_problems(const MachineReport& report);

}  // namespace syntropy
