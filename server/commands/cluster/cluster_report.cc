// CLUSTER: the subcommands that tell what this node sees.
#include <utility>

#include "server/cluster/redirect.h"
#include "server/commands/cluster/cluster_commands.h"
#include "server/commands/cluster/cluster_view.h"
#include "server/config/config_store.h"
#include "server/execution/context.h"
#include "storage/base/clock.h"

namespace syntropy {
namespace {

ClusterView view_of(const Call& call) {
  ClusterView view = call.server.cluster->call(
      [](Cluster& on_loop) { return view_cluster(on_loop.membership(), on_loop.now()); });
  const bool prefers_hostnames = call.server.config.current()->cluster.prefers_hostnames;
  address_for_client(call.client.uses_tls, prefers_hostnames, &view);
  return view;
}

NodesContext context_of(const Call& call) {
  return nodes_context(call.server.clock.wall_ms(), call.server.cluster->links());
}

std::string unknown_node(std::string_view id) { return "ERR Unknown node " + std::string(id); }

}  // namespace

void cluster_myid_command(Call& call) {
  call.reply.bulk(
      call.server.cluster->call([](Cluster& c) { return c.membership().self().hex(); }));
}

void cluster_myshardid_command(Call& call) {
  call.reply.bulk(
      call.server.cluster->call([](Cluster& c) { return c.membership().shard().hex(); }));
}

void cluster_info_command(Call& call) {
  ClusterView view = view_of(call);
  const ClusterGate& gate = call.server.cluster->gate();
  const Clock& clock = call.server.clock;
  view.health = health_for_clients(view.health, gate.routing().get(),
                                   gate.may_serve(clock.lease_ms(), clock.wall_ms()));
  call.reply.verbatim("txt", info_text(view, call.server.cluster->traffic()));
}

void cluster_nodes_command(Call& call) {
  call.reply.verbatim("txt", nodes_text(view_of(call), context_of(call)));
}

void cluster_slots_command(Call& call) { reply_slots(view_of(call), call.reply); }

void cluster_shards_command(Call& call) { reply_shards(view_of(call), call.reply); }

void cluster_links_command(Call& call) { reply_links(call.server.cluster->links(), call.reply); }

void cluster_replicas_command(Call& call) {
  const ClusterView view = view_of(call);
  const Result<NodeId> id = NodeId::parse(call.args[2]);
  const ClusterView::Member* const primary = id.ok() ? view.find(*id) : nullptr;
  if (primary == nullptr) return call.reply.error(unknown_node(call.args[2]));
  if (primary->primary) return call.reply.error("ERR The specified node is not a master");
  const NodesContext context = context_of(call);
  const std::vector<const ClusterView::Member*> replicas = view.replicas_of(primary->id);
  call.reply.array(replicas.size());
  for (const ClusterView::Member* replica : replicas) {
    call.reply.bulk(node_line(view, *replica, context));
  }
}

void cluster_count_failure_reports_command(Call& call) {
  const std::string_view id = call.args[2];
  const auto reports = call.server.cluster->call([id](Cluster& on_loop) -> std::optional<size_t> {
    const Membership& membership = on_loop.membership();
    const NodeId node = known_node(membership, id);
    if (!node) return std::nullopt;
    return membership.failure_reports(node);
  });
  if (!reports) return call.reply.error(unknown_node(id));
  call.reply.integer(static_cast<int64_t>(*reports));
}

void cluster_bumpepoch_command(Call& call) {
  const auto [bumped, epoch] = call.server.cluster->call([](Cluster& on_loop) {
    Result<std::optional<uint64_t>> raised = on_loop.membership().bump_epoch(on_loop.now());
    if (const Status stored = on_loop.commit_membership(); !stored.ok()) raised = stored;
    return std::pair(raised, on_loop.membership().epochs().config_epoch);
  });
  if (!bumped.ok()) return call.reply.error(error_text(bumped.status()));
  call.reply.simple_string((*bumped ? "BUMPED " : "STILL ") + std::to_string(epoch));
}

}  // namespace syntropy
