// The problems of a node with other sites, for the one list (problems.h).
//
// Thread safety: a pure function.
#pragma once

#include <cstdint>
#include <vector>

#include "server/services/health/problems.h"
#include "server/sites/site_report.h"

namespace syntropy {

/// Each has an empty `node`, and several may be of one kind. `purge_interval_s`: anti-entropy-interval.
std::vector<HealthProblem> site_problems(const SiteReport& report, uint64_t purge_interval_s);

}  // namespace syntropy
