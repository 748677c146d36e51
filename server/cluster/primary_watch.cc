#include "server/cluster/primary_watch.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace syntropy {
namespace {

std::string host_and_port(const Routing::Node& node, std::optional<bool> uses_tls) {
  return fmt::format("{} {}", node.hostname.empty() ? node.host : node.hostname,
                     port_for(node.place, node.port, uses_tls));
}

}  // namespace

std::string primary_name(const NodeId& shard, bool first, std::string_view master_name) {
  return first && !master_name.empty() ? std::string(master_name) : shard.hex();
}

std::string PrimaryChange::message(std::optional<bool> uses_tls) const {
  return fmt::format("{} {} {}", name, host_and_port(before, uses_tls),
                     host_and_port(after, uses_tls));
}

void PrimaryWatch::set_master_name(std::string name) {
  const std::scoped_lock lock(mutex_);
  master_name_ = std::move(name);
}

std::string PrimaryWatch::master_name() const {
  const std::scoped_lock lock(mutex_);
  return master_name_;
}

std::vector<PrimaryChange> PrimaryWatch::changes(const Membership& membership,
                                                 const Routing& routing) {
  std::vector<PrimaryChange> changes;
  const std::vector<SlotRun> runs = membership.slots().view();
  for (const NodeId& owner : membership.slots().owners()) {
    const std::optional<MemberView> member = membership.member(owner);
    const auto node = std::ranges::find(routing.nodes, owner, &Routing::Node::id);
    if (!member || !member->role.shard || member->address.host.empty() ||
        node == routing.nodes.end()) {
      continue;
    }
    const NodeId shard = owner == membership.self() ? membership.shard() : member->role.shard;
    const auto [at, is_new] = primaries_.try_emplace(shard, *node);
    const Routing::Node before = std::exchange(at->second, *node);
    if (is_new || (before.host == node->host && before.port == node->port)) continue;
    changes.push_back(
        {primary_name(shard, owner == runs.front().owner, master_name()), before, *node});
  }
  return changes;
}

}  // namespace syntropy
