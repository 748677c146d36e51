// What INFO tells of Pub/Sub (server/services/clients/pubsub.h).
//
// Thread safety: on the thread that the client belongs to.
#pragma once

#include "server/commands/server/info.h"
#include "server/execution/command.h"

namespace syntropy {

/// Of INFO's section "stats".
void info_pubsub(const Call& call, InfoSection& out);

}  // namespace syntropy
