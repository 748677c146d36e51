// FAILOVER: the primary of a replica set hands over (server/cluster/sets/succession.h).
#include <optional>
#include <string>

#include "rpc/resolver.h"
#include "server/commands/cluster/cluster_commands.h"
#include "server/commands/common/arguments.h"

namespace syntropy {
namespace {

struct FailoverArguments {
  std::optional<std::string> host;
  int64_t port = 0;
  std::optional<int64_t> timeout_ms;
  bool forces = false;
};

std::optional<FailoverArguments> failover_arguments(Call& call) {
  FailoverArguments given;
  for (size_t i = 1; i < call.argc(); ++i) {
    const auto is = [&](std::string_view name, size_t values) {
      return equals_ignoring_case(call.args[i], name) && i + values < call.argc();
    };
    if (is("timeout", 1) && !given.timeout_ms) {
      given.timeout_ms = int64_argument(call, ++i);
      if (!given.timeout_ms) return std::nullopt;
      if (*given.timeout_ms <= 0)
        return refuse(call, "ERR FAILOVER timeout must be greater than 0");
    } else if (is("to", 2) && !given.host) {
      given.host = call.args[++i];
      const std::optional<int64_t> port = int64_argument(call, ++i);
      if (!port) return std::nullopt;
      given.port = *port;
    } else if (is("force", 0) && !given.forces) {
      given.forces = true;
    } else {
      return refuse(call, "ERR syntax error");
    }
  }
  return given;
}

NodeId replica_at(const Routing& routing, const std::string& host, int64_t port) {
  const ResolvedHost resolved = resolve_host(host);
  for (const Routing::Node& node : routing.nodes) {
    const bool has_host =
        node.host == host || (resolved.ok() && std::ranges::count(*resolved, node.host) != 0);
    const bool has_port = node.port == port || node.place.announced.plain == port;
    if (has_host && has_port && node.primary == routing.self && !node.failed) return node.id;
  }
  return {};
}

std::string begin_failover(Cluster& cluster, const FailoverArguments& given) {
  const std::shared_ptr<const Routing> routing = cluster.gate().routing();
  if (routing->primary) return "ERR FAILOVER is not valid when server is a replica.";
  if (given.forces && (!given.timeout_ms || !given.host)) {
    return "ERR FAILOVER with force option requires both a timeout and target HOST and IP.";
  }
  HandOverRequest request{.forces = given.forces};
  if (given.timeout_ms) request.timeout_ms = static_cast<TimeMs>(*given.timeout_ms);
  if (given.host) request.to = replica_at(*routing, *given.host, given.port);
  if (given.host && !request.to) return "ERR FAILOVER target HOST and PORT is not a replica.";
  const Status begun = cluster.call([&](Cluster& on_loop) { return on_loop.hand_over(request); });
  if (begun.ok()) return {};
  if (begun.is(StatusCode::kAlreadyExists)) return "ERR FAILOVER already in progress.";
  return given.host ? "ERR FAILOVER target replica is not online."
                    : "ERR FAILOVER requires connected replicas.";
}

}  // namespace

void failover_command(Call& call) {
  if (call.server.has_slots()) {
    return call.reply.error(
        "ERR FAILOVER not allowed in cluster mode. Use CLUSTER FAILOVER command instead.");
  }
  Cluster* const cluster = call.server.cluster;
  if (call.argc() == 2 && equals_ignoring_case(call.args[1], "abort")) {
    const bool has_ended = cluster != nullptr && cluster->call([](Cluster& on_loop) {
      return on_loop.abort_hand_over();
    });
    return reply_ok_or_error(call, has_ended ? "" : "ERR No failover in progress.");
  }
  const std::optional<FailoverArguments> given = failover_arguments(call);
  if (!given) return;
  if (cluster == nullptr)
    return call.reply.error("ERR FAILOVER requires connected replicas of a replica set.");
  reply_ok_or_error(call, begin_failover(*cluster, *given));
}

}  // namespace syntropy
