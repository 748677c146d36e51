// The subcommands of CLIENT that belong to transactions.
//
// Thread safety: as the client.
#pragma once

#include "server/execution/command.h"

namespace syntropy {

// CLIENT WATCH-STATE and WATCH-AT: for whoever watches keys in the place of its own clients.
void client_watch_state_command(Call& call);
void client_watch_at_command(Call& call);

}  // namespace syntropy
