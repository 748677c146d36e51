// Carries out the steps of an action.
//
// Thread safety: as NodeCalls.
#pragma once

#include "server/admin/dashboard/action_plan.h"
#include "server/admin/dashboard/node_calls.h"

namespace syntropy {

/// Blocks until the step has taken effect. A move or a snapshot may take any time. Other steps fail after 60 s. Errors are for people.
Status run_action_step(NodeCalls& calls, const ActionStep& step);

}  // namespace syntropy
