// CLIENT ROUTING and CAPA: whether this connection is told where its requests belong, or has them forwarded.
#include "server/cluster/cluster.h"
#include "server/commands/cluster/cluster_commands.h"
#include "server/commands/common/arguments.h"
#include "server/commands/connection/client_commands.h"
#include "server/execution/context.h"

namespace syntropy {

void client_routing_command(Call& call) {
  if (call.argc() > 3) return reply_wrong_arity(call);
  if (cluster_of(call) == nullptr) return;
  if (call.argc() == 2) return call.reply.bulk(call.client.proxied ? "proxy" : "redirect");
  const bool proxied = equals_ignoring_case(call.args[2], "proxy");
  if (!proxied && !equals_ignoring_case(call.args[2], "redirect")) {
    return call.reply.error("ERR the routing must be REDIRECT or PROXY");
  }
  if (proxied && !call.client.proxied && call.client.shared.tracking != TrackingMode::kOff)
    return call.reply.error("ERR choose the proxy first, and then turn tracking on");
  call.client.proxied = proxied && !call.server.forwards_requests;  // a member forwards anyway
  call.reply.ok();
}

// As in Valkey, a capability that isn't known is ignored.
void client_capa_command(Call& call) {
  if (call.client.uses_set_port) return call.reply.ok();  // a primary redirects nobody
  for (const std::string_view name : call.args.subspan(2)) {
    if (equals_ignoring_case(name, "redirect")) call.client.shared.takes_redirects = true;
  }
  call.reply.ok();
}

}  // namespace syntropy
