#include "tools/cli/topology.h"

#include <algorithm>
#include <map>

#include "server/cluster/cluster_plan.h"
#include "server/services/health/info_fields.h"
#include "storage/base/text.h"

namespace syntropy {
namespace {

// An empty host is the one that was asked.
NodeAddress address_beside(NodeAddress seed, const std::string& host, int64_t port) {
  seed.socket.clear();
  if (!host.empty()) seed.host = host;
  seed.port = static_cast<uint16_t>(port);
  return seed;
}

// An error that passes by itself is kUnavailable.
Result<RespReply> ask_about_nodes(NodeConnection& connection, const RespCommand& command) {
  Result<RespReply> reply = connection.ask(command);
  const std::string_view why = reply.status().message();
  for (const std::string_view passing :
       {": TRYAGAIN ", ": LOADING ", ": BUSY ", ": CLUSTERDOWN "}) {
    if (why.find(passing) != why.npos) return Status::unavailable(std::string(why));
  }
  return reply;
}

Result<std::vector<ClusterMember>> ask_members(NodeConnection& connection) {
  const Result<RespReply> nodes = ask_about_nodes(connection, {"CLUSTER", "NODES"});
  return nodes.ok() ? parse_cluster_nodes(nodes->text) : nodes.status();
}

// Of the replies of SENTINEL, which have names and values in turn.
std::string sentinel_field(const RespReply& pairs, std::string_view name) {
  for (size_t i = 0; i + 1 < pairs.elements.size(); i += 2) {
    if (pairs.elements[i].text == name) return pairs.elements[i + 1].text;
  }
  return {};
}

NodeAddress sentinel_address(const NodeAddress& seed, const RespReply& pairs) {
  return address_beside(seed, sentinel_field(pairs, "ip"),
                        leading_number<uint16_t>(sentinel_field(pairs, "port")));
}

}  // namespace

NodeAddress impatient(NodeAddress address) {
  address.timeout_s = std::min(address.timeout_s, 2.0);
  return address;
}

bool is_front_of_machine(const NodeAddress& address) {
  Result<NodeConnection> connection = NodeConnection::open(address);
  const Result<std::string> info =
      connection.ok() ? connection->call_text({"INFO", "cluster"}) : connection.status();
  return info.ok() && field_text(parse_info(*info), "machine_role") == "front";
}

bool Topology::has_same_owners(const Topology& other) const {
  return std::ranges::is_permutation(shards, other.shards, [](const auto& a, const auto& b) {
    return a.slots == b.slots && a.primary.text() == b.primary.text();
  });
}

std::vector<NodeAddress> Topology::all_nodes() const {
  std::vector<NodeAddress> nodes = slotless;
  for (const ShardNodes& shard : shards) {
    nodes.push_back(shard.primary);
    nodes.insert(nodes.end(), shard.replicas.begin(), shard.replicas.end());
  }
  return nodes;
}

void TopologyFinder::add_seed(const NodeAddress& node) {
  const auto is_same = [&](const NodeAddress& other) { return other.text() == node.text(); };
  if (std::ranges::none_of(seeds_, is_same)) seeds_.push_back(node);
}

Result<Topology> TopologyFinder::ask_cluster(const NodeAddress& seed, NodeConnection& connection) {
  const Result<RespReply> ranges = ask_about_nodes(connection, {"CLUSTER", "SLOTS"});
  if (!ranges.ok()) return ranges.status();
  ports_->learn(connection);
  std::map<std::string, size_t> by_primary;
  Topology found{.shards = {}, .is_cluster = true, .is_of_machines = is_of_machines_};
  for (const RespReply& range : ranges->elements) {
    std::vector<NodeAddress> nodes;
    for (size_t i = 2; i < range.elements.size(); ++i) {
      const std::vector<RespReply>& place = range.elements[i].elements;
      if (place.size() < 2) continue;
      nodes.push_back(ports_->reachable(address_beside(seed, place[0].text, place[1].integer)));
    }
    if (nodes.empty() || range.elements[0].integer < 0 || range.elements[1].integer >= kSlotCount ||
        range.elements[0].integer > range.elements[1].integer)
      return Status::invalid_argument("the node at " + seed.text() + " sent an unexpected reply");
    const auto [at, is_new] = by_primary.emplace(nodes.front().text(), found.shards.size());
    if (is_new) found.shards.push_back({nodes.front(), {nodes.begin() + 1, nodes.end()}, {}});
    found.shards[at->second].slots.add(SlotRange{static_cast<uint16_t>(range.elements[0].integer),
                                                 static_cast<uint16_t>(range.elements[1].integer)});
  }
  if (found.shards.empty())
    return Status::unavailable("the cluster of " + seed.text() + " has no slots assigned");
  // A user who may not ask for the nodes gets no slotless ones.
  const auto members = options_.lists_slotless ? ask_members(connection) : Status::not_found("");
  for (size_t i = 0; members.ok() && i < members->size(); ++i) {
    const ClusterMember& member = (*members)[i];
    // Machines start many empty nodes. Only one with two replicas is about to get slots.
    if (is_of_machines_ && std::ranges::count(*members, member.id, &ClusterMember::primary) < 2)
      continue;
    if (member.is_primary() && member.slots.empty() && !member.failed)
      found.slotless.push_back(ports_->reachable(address_beside(seed, member.host, member.port)));
  }
  seeds_ = {given_};
  for (const NodeAddress& node : found.all_nodes()) add_seed(node);
  return found;
}

Result<Topology> TopologyFinder::ask_set(const NodeAddress& seed, NodeConnection& connection) {
  const Result<std::vector<ClusterMember>> members = ask_members(connection);
  if (!members.ok()) return members.status();
  ports_->learn(connection);
  std::optional<NodeAddress> primary;
  std::vector<NodeAddress> replicas;
  seeds_ = {given_};
  for (const ClusterMember& member : *members) {
    if (!member.has_address() && member.slots.empty()) continue;
    const NodeAddress node =
        member.myself && !seed.socket.empty()
            ? seed
            : ports_->reachable(address_beside(seed, member.host, member.port));
    add_seed(node);
    if (!member.slots.empty()) primary = node;
    if (member.slots.empty() && !member.failed) replicas.push_back(node);
  }
  if (!primary) return Status::unavailable("the replica set of " + seed.text() + " has no primary");
  return Topology{{{*primary, std::move(replicas)}}};
}

Result<Topology> TopologyFinder::ask_sentinel(const NodeAddress& seed, NodeConnection& connection) {
  const Result<RespReply> primaries = ask_about_nodes(connection, {"SENTINEL", "MASTERS"});
  if (!primaries.ok()) return primaries.status();
  std::string names;
  const RespReply* chosen = nullptr;
  for (const RespReply& primary : primaries->elements) {
    const std::string name = sentinel_field(primary, "name");
    names += (names.empty() ? "" : ", ") + name;
    if (options_.sentinel_name.empty() ? primaries->elements.size() == 1
                                       : name == options_.sentinel_name)
      chosen = &primary;
  }
  if (chosen == nullptr) {
    return Status::invalid_argument("name one primary of the Sentinel at " + seed.text() +
                                    " with --sentinel-master; it watches: " + names);
  }
  const std::string name = sentinel_field(*chosen, "name");
  const Result<RespReply> others = connection.ask({"SENTINEL", "SENTINELS", name});
  const Result<RespReply> replicas = connection.ask({"SENTINEL", "SLAVES", name});
  // During a failover, only this command names the new primary already.
  const Result<RespReply> place = connection.ask({"SENTINEL", "GET-MASTER-ADDR-BY-NAME", name});
  if (!others.ok() || !replicas.ok() || !place.ok() || place->elements.size() != 2)
    return Status::unavailable("the Sentinel at " + seed.text() + " names no primary");
  for (const RespReply& other : others->elements) add_seed(sentinel_address(seed, other));
  ShardNodes shard{address_beside(seed, place->elements[0].text,
                                  leading_number<uint16_t>(place->elements[1].text))};
  for (const RespReply& replica : replicas->elements) {
    if (sentinel_field(replica, "flags") == "slave")
      shard.replicas.push_back(sentinel_address(seed, replica));
  }
  return Topology{{std::move(shard)}};
}

Result<Topology> TopologyFinder::ask(const NodeAddress& seed) {
  Result<NodeConnection> connection = NodeConnection::open(seed);
  if (connection.status().is(StatusCode::kInvalidArgument) && !seed.password.empty()) {
    // A Sentinel often has no password, though its primary has one.
    NodeAddress open_to_all = seed;
    open_to_all.password.clear();
    Result<NodeConnection> plain = NodeConnection::open(open_to_all);
    if (plain.ok() && plain->ask({"SENTINEL", "MYID"}).ok()) connection = std::move(plain);
  }
  const auto reply = connection.ok() ? ask_about_nodes(*connection, {"INFO"}) : connection.status();
  if (!reply.ok()) return reply.status();
  was_reached_ = true;
  const InfoFields info = parse_info(reply->text);
  is_cluster_ |= field_number(info, "cluster_enabled") != 0;
  is_of_machines_ |= info.contains("machine_role");
  Result<Topology> found = Topology{{{seed}}};
  if (info.contains("sentinel_masters")) {
    found = ask_sentinel(seed, *connection);
  } else if (info.contains("replica_set")) {
    found = ask_set(seed, *connection);
  } else if (is_cluster_) {
    found = ask_cluster(seed, *connection);
  } else if (options_.wants_primary && field_text(info, "role") == "slave") {
    found->shards[0].primary =
        address_beside(seed, field_text(info, "master_host"), field_number(info, "master_port"));
  }
  if (found.ok()) found->is_syntropy = info.contains("syntropy_version");
  return found;
}

Result<Topology> TopologyFinder::find() {
  const std::vector<NodeAddress> seeds = seeds_;
  for (size_t tried = 1;; ++tried) {
    Result<Topology> found = ask(seeds[turn_++ % seeds.size()]);
    if (found.ok() || tried == seeds.size()) return found;
  }
}

}  // namespace syntropy
