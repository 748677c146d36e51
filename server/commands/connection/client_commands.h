// What the files that implement CLIENT share.
//
// Thread safety: handlers run on the thread of call.client.
#pragma once

#include <string_view>

#include "server/execution/command.h"

namespace syntropy {

/// Names the connection; an empty name removes the name. False after replying that the name holds
/// bytes other than '!'..'~'.
bool set_client_name(Call& call, std::string_view name);

// Handlers.
void client_caching_command(Call& call);
void client_getredir_command(Call& call);
void client_tracking_command(Call& call);
void client_trackinginfo_command(Call& call);
void client_unblock_command(Call& call);
void client_info_command(Call& call);
void client_kill_command(Call& call);
void client_list_command(Call& call);
void client_node_login_command(Call& call);
void client_script_user_command(Call& call);
void client_routing_command(Call& call);
void client_capa_command(Call& call);
void client_write_acks_command(Call& call);

}  // namespace syntropy
