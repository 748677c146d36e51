// What the files that implement CLIENT share.
//
// Thread safety: handlers run on the thread of call.client.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "server/execution/command.h"

namespace syntropy {

/// Names the connection; an empty name removes the name. False after replying that the name holds
/// bytes other than '!'..'~'.
bool set_client_name(Call& call, std::string_view name);

/// The kinds by which LIST and KILL choose connections. Nodes talk to each other elsewhere, so none
/// is a master or a replica.
enum class ClientType : uint8_t { kNormal, kMaster, kReplica, kPubSub };

/// Nothing after replying that the type is unknown.
std::optional<ClientType> client_type_argument(Call& call, std::string_view name);

inline constexpr std::string_view kNoTrackingByProxy =
    "ERR tracking doesn't work through the proxy: a node knows only the changes of its own keys";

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
