// What others have to know of a connection that listens (server/services/clients/pubsub.h).
//
// Thread safety: on the thread that the client belongs to.
#pragma once

#include "server/commands/server/info.h"
#include "server/execution/command.h"
#include "server/services/clients/client.h"

namespace syntropy {

/// In RESP2: what comes next may be a message, so nothing may be asked whose reply would be mistaken
/// for one.
bool only_listens(const Client& client);
/// Whether such a connection may send this.
bool allowed_while_listening(const CommandSpec& spec);

/// Of INFO's section "stats".
void info_pubsub(const Call& call, InfoSection& out);

}  // namespace syntropy
