// Keeps the node's HealthBoard up to date.
//
// Thread safety: one thread at a time.
#pragma once

#include "server/execution/context.h"

namespace syntropy {

/// Call it once a second. It logs the problems that began or ended.
void watch_health(const ServerContext& server);

}  // namespace syntropy
