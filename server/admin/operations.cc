#include "server/admin/operations.h"

#include <fmt/format.h>

#include <algorithm>
#include <cassert>
#include <set>

#include "membership/formation/placement.h"
#include "rpc/crypto.h"
#include "server/services/health/cluster_problems.h"

namespace syntropy {
namespace {

using StepKind = OperationStep::Kind;

RespCommand with_slots(RespCommand words, const SlotRanges& slots) {
  for (const SlotRange& range : slots.ranges()) {
    words.push_back(std::to_string(range.first));
    words.push_back(std::to_string(range.last));
  }
  return words;
}

OperationStep meet_step(const ClusterMember& member, const ClusterMember& added) {
  return {
      StepKind::kTell,
      member,
      {"CLUSTER", "MEET", added.host, std::to_string(added.port), std::to_string(added.bus_port)}};
}

OperationStep replicate_step(const ClusterMember& replica, const ClusterMember& primary) {
  return {.kind = StepKind::kInsist,
          .node = replica,
          .words = {"CLUSTER", "REPLICATE", primary.id},
          .text = fmt::format("Make {} a replica of {}, and wait for its copy.", replica.address(),
                              primary.address()),
          .awaited = "it follows its primary"};
}

// Until then, a failure of the primary would stop the shard.
OperationStep await_voters_step(const ClusterMember& primary, RespCommand replica_ids) {
  return {.kind = StepKind::kAwaitVoters,
          .node = primary,
          .words = std::move(replica_ids),
          .awaited = "all members of the shard of " + primary.address() + " count"};
}

// Each shard has its own functions.
OperationStep copy_functions_step(const ClusterMember& from, const ClusterMember& to) {
  return {.kind = StepKind::kCopyFunctions,
          .node = to,
          .peer = from,
          .text = "Copy the cluster's functions to " + to.address() + ".",
          .awaited = "it has the functions"};
}

// Waits until every member that can be asked knows all members. `added` is null in a new cluster.
void await_members(const ClusterMembers& members, const ClusterMember* added,
                   OperationSteps* steps) {
  RespCommand ids;
  for (const ClusterMember& member : members) {
    if (!member.handshake) ids.push_back(member.id);
  }
  for (const ClusterMember& member : members) {
    if (!can_be_asked(member)) continue;
    steps->push_back(
        {.kind = StepKind::kAwaitMembers,
         .node = member,
         .words = ids,
         .peer = added != nullptr ? *added : member,
         .awaited = added != nullptr ? "all nodes know it" : "the nodes know each other"});
  }
}

Result<const ClusterMember*> find_myself(const ClusterMembers& members) {
  const auto self = std::ranges::find_if(members, &ClusterMember::myself);
  if (self == members.end()) return Status::corruption("the node does not list itself");
  return &*self;
}

// Makes the node a member, as a primary without slots.
OperationSteps join_steps(ClusterMembers members, const ClusterMember& entry,
                          const ClusterMember& added) {
  OperationSteps steps = {{.kind = StepKind::kCopySecret,
                           .node = added,
                           .peer = entry,
                           .text = "Add " + added.address() + " to the cluster."},
                          meet_step(entry, added)};
  if (find_member(members, added.id).ok()) {
    steps.clear();  // its seeds have led it here
  } else {
    members.push_back(added);
  }
  await_members(members, &added, &steps);
  return steps;
}

// Gives the nodes a new secret, if all of them can store one.
Status add_secret_steps(NodeCaller& nodes, const ClusterMembers& members, OperationSteps* steps) {
  for (const ClusterMember& member : members) {
    const auto present = nodes.stored_secret(member);
    if (!present.ok()) return present.status();
    if (present->has_value()) continue;
    steps->push_back({.kind = StepKind::kNote,
                      .text = "generated no secret: a node has the option cluster-secret"});
    return {};
  }
  const std::string secret = secure_random_hex(64);
  for (const ClusterMember& member : members)
    steps->push_back({StepKind::kTell, member, {"CLUSTER", "SECRET", secret}});
  steps->push_back({.kind = StepKind::kNote,
                    .text = "generated a secret; each node keeps it in <dir>/cluster-secret"});
  return {};
}

// Failovers and moves may have changed who owns what since.
bool is_formed(const ClusterMembers& members, const PlannedCluster& plan) {
  uint32_t covered = 0;
  size_t primaries = 0;
  for (const ClusterMember& member : members) {
    covered += member.slots.count();
    if (member.primary.empty()) ++primaries;
  }
  return covered == kSlotCount && primaries == plan.primaries.size();
}

Status not_as_planned(const ClusterMember& node) {
  return Status::invalid_argument(node.address() +
                                  " is part of a cluster already, with another layout");
}

Status is_replica_already(const ClusterMember& node) {
  return Status::invalid_argument(node.address() +
                                  " has joined by its seeds, and is a replica of node " +
                                  node.primary + ". To move it, send it CLUSTER REPLICATE");
}

// A new node may have the address of a lost one, so the id decides.
bool still_answers(NodeCaller& nodes, const ClusterMember& node) {
  const Result<std::string> id = nodes.ask_text(node, {"CLUSTER", "MYID"});
  return id.ok() && *id == node.id;
}

// Whether a node that knows `known` is joining `members`, or has joined them.
bool is_joining(const ClusterMembers& known, const ClusterMembers& members) {
  const auto is_other = [](const ClusterMember& node) { return !node.myself && !node.handshake; };
  const auto is_shared = [&](const ClusterMember& node) {
    return is_other(node) && find_member(members, node.id).ok();
  };
  return std::ranges::none_of(known, is_other) || std::ranges::any_of(known, is_shared);
}

// A shard that gets its first slots may have formed by itself, and then has no functions yet.
Result<OperationSteps> with_functions(Result<OperationSteps> moves) {
  if (!moves.ok()) return moves;
  OperationSteps steps;
  std::set<std::string> served;
  for (const OperationStep& move : *moves) {
    if (move.peer.slots.empty() && served.insert(move.peer.id).second)
      steps.push_back(copy_functions_step(move.node, move.peer));
    steps.push_back(move);
  }
  return steps;
}

}  // namespace

std::string layout_of(const ClusterMembers& members) {
  std::string layout;
  for (const ClusterMember& member : members) {
    if (!member.handshake)
      layout += fmt::format("{} {} {} {} {}\n", member.id, member.address(), member.failed,
                            member.primary, member.slots.text());
  }
  return layout;
}

Result<const ClusterMember*> live_member(const ClusterMembers& members, std::string_view name) {
  const auto member = find_member(members, name);
  if (!member.ok() || !(*member)->failed) return member;
  return Status::unavailable((*member)->address() + " is down. Start it first.");
}

Result<const ClusterMember*> live_primary(const ClusterMembers& members, std::string_view name) {
  const auto member = live_member(members, name);
  if (!member.ok() || (*member)->is_primary()) return member;
  return Status::invalid_argument((*member)->address() + " is not a primary.");
}

Result<ClusterMember> find_empty_node(NodeCaller& nodes, const ClusterMembers& members,
                                      const std::string& host, uint16_t port) {
  ClusterMember node;
  node.host = host;
  node.port = port;
  const Result<ClusterMembers> known = nodes.members_at(node);
  if (!known.ok()) return known.status();
  const auto keys = nodes.ask_text(node, {"INFO", "keyspace"});  // DBSIZE may be forwarded
  if (!keys.ok()) return keys.status();
  const auto self = find_myself(*known);
  if (!self.ok()) return self.status();
  const bool is_alone = known->size() == 1 && !find_member(members, (*self)->id).ok();
  if (!(*self)->slots.empty() ||
      !(is_alone || (is_joining(*known, members) && !option_of(nodes, node, "seeds").empty()))) {
    return Status::invalid_argument(node.address() + " is part of a cluster already");
  }
  node.primary = (*self)->primary;
  if (node.primary.empty() && keys->find("keys=") != std::string::npos)
    return Status::invalid_argument(node.address() + " holds keys");
  node.id = (*self)->id;
  node.bus_port = (*self)->bus_port;
  return node;
}

Result<std::map<std::string, ClusterMember>> find_founders(
    NodeCaller& nodes, const std::map<std::string, ClusterMember>& addresses) {
  std::map<std::string, ClusterMember> founders = addresses;
  std::map<std::string, std::string> known_by;  // an address for each id
  std::set<std::string> ids;
  for (auto& [address, node] : founders) {
    const Result<ClusterMembers> known = nodes.members_at(node);
    const auto self = known.ok() ? find_myself(*known) : known.status();
    if (!self.ok()) return self.status();
    if (known->size() == 1 && (*self)->slots.empty()) {
      if (const auto empty = find_empty_node(nodes, {}, node.host, node.port); !empty.ok())
        return empty.status();
    }
    node.id = (*self)->id;
    node.bus_port = (*self)->bus_port;
    node.primary = (*self)->primary;
    node.slots = (*self)->slots;
    if (!ids.insert(node.id).second) return Status::invalid_argument(address + " is named twice");
    for (const ClusterMember& member : *known) {
      if (!member.handshake) known_by[member.id] = address;
    }
  }
  for (const auto& [id, address] : known_by) {
    if (!ids.contains(id))
      return Status::invalid_argument(address + " is part of a cluster already");
  }
  return founders;
}

std::string zone_of(NodeCaller& nodes, const ClusterMember& node) {
  return parse_info(reply_text(nodes.ask(node, {"INFO", "server"})))["availability_zone"];
}

std::string option_of(NodeCaller& nodes, const ClusterMember& node, const std::string& option) {
  const Result<RespReply> reply = nodes.ask(node, {"CONFIG", "GET", option});
  return reply.ok() && reply->elements.size() == 2 ? reply->elements[1].text : std::string();
}

Result<OperationSteps> create_operation(NodeCaller& nodes, const PlannedCluster& plan,
                                        const std::map<std::string, ClusterMember>& founders) {
  const auto first_knows = nodes.members_at(founders.at(plan.primaries.front().address));
  if (!first_knows.ok()) return first_knows.status();
  if (first_knows->size() == founders.size() && is_formed(*first_knows, plan))
    return OperationSteps();
  OperationSteps steps;
  OperationSteps replications;
  OperationSteps copies;
  OperationSteps votes;
  ClusterMembers members;
  uint64_t epoch = 0;
  for (const PlannedCluster::Primary& planned : plan.primaries) {
    const ClusterMember& primary = founders.at(planned.address);
    members.push_back(primary);
    if (!primary.is_primary() || (!primary.slots.empty() && primary.slots != planned.slots))
      return not_as_planned(primary);
    ++epoch;
    if (primary.slots.empty()) {
      steps.push_back(
          {StepKind::kTell, primary, with_slots({"CLUSTER", "ADDSLOTSRANGE"}, planned.slots)});
    }
    if (primary.slots.empty() && first_knows->size() == 1) {
      steps.push_back(
          {StepKind::kTell, primary, {"CLUSTER", "SET-CONFIG-EPOCH", std::to_string(epoch)}});
    }
    RespCommand replica_ids;
    for (const std::string& address : planned.replicas) {
      const ClusterMember& replica = founders.at(address);
      if (!replica.slots.empty()) return not_as_planned(replica);
      members.push_back(replica);
      replications.push_back(replicate_step(replica, primary));
      copies.push_back({.kind = StepKind::kAwaitCopy, .node = replica, .peer = primary});
      replica_ids.push_back(replica.id);
    }
    votes.push_back(await_voters_step(primary, std::move(replica_ids)));
  }
  if (first_knows->size() == 1) {
    if (const Status asked = add_secret_steps(nodes, members, &steps); !asked.ok()) return asked;
  }
  for (size_t i = 1; i < members.size(); ++i) steps.push_back(meet_step(members[0], members[i]));
  await_members(members, nullptr, &steps);
  steps.insert(steps.end(), replications.begin(), replications.end());
  for (const ClusterMember& member : members) {
    steps.push_back({.kind = StepKind::kAwaitServing,
                     .node = member,
                     .slots = SlotRanges::all(),
                     .awaited = "the cluster serves"});
  }
  steps.insert(steps.end(), copies.begin(), copies.end());
  steps.insert(steps.end(), votes.begin(), votes.end());
  return steps;
}

Result<const ClusterMember*> neediest_primary(NodeCaller& nodes, const ClusterMembers& members,
                                              const ClusterMember& added) {
  if (!added.primary.empty()) return find_member(members, added.primary);
  std::vector<const ClusterMember*> primaries;
  std::vector<PlacedNode> placed;
  for (const ClusterMember& primary : members) {
    if (primary.slots.empty() || primary.failed) continue;
    for (const ClusterMember& node : members) {
      if (node.failed || (&node != &primary && node.primary != primary.id)) continue;
      placed.push_back({zone_of(nodes, node), node.host, primaries.size(), &node == &primary});
    }
    primaries.push_back(&primary);
  }
  if (primaries.empty()) return Status::invalid_argument("no primary with slots is up");
  placed.push_back({zone_of(nodes, added), added.host});
  place_nodes(primaries.size(), placed.size(), &placed);
  return primaries[placed.back().shard.value_or(0)];
}

Result<OperationSteps> add_operation(NodeCaller& nodes, const ClusterMembers& members,
                                     const ClusterMember& added, const ClusterMember* primary) {
  const auto entry = find_myself(members);
  const Result<bool> serves = entry.ok() ? nodes.is_serving(**entry) : entry.status();
  if (!serves.ok()) return serves.status();
  if (!added.primary.empty()) {
    const auto present = find_member(members, added.primary);
    if (!present.ok()) return present.status();
    if (primary != nullptr && primary->id != added.primary) return is_replica_already(added);
    primary = *present;
  }
  if (primary != nullptr && primary->id == added.id)
    return Status::invalid_argument(added.address() + " can't be its own replica");
  OperationSteps steps = join_steps(members, **entry, added);
  if (primary != nullptr) steps.push_back(replicate_step(added, *primary));
  // A cluster that doesn't serve now won't do so because a node is added.
  if (*serves)
    steps.push_back({.kind = StepKind::kAwaitServing, .node = added, .awaited = "it serves"});
  if (primary != nullptr) {
    steps.push_back({.kind = StepKind::kAwaitCopy, .node = added, .peer = *primary});
    steps.push_back(await_voters_step(*primary, {added.id}));
  } else if (!waits_for_place(nodes, added)) {  // it may become a replica; a rebalance copies them
    steps.push_back(copy_functions_step(**entry, added));
  }
  return steps;
}

Result<LostShard> find_lost_shard(NodeCaller& nodes, const ClusterMembers& members,
                                  const std::string& name) {
  Result<const ClusterMember*> primary = find_member(members, name);
  if (primary.ok() && !(*primary)->primary.empty())
    primary = find_member(members, (*primary)->primary);
  if (!primary.ok()) {
    return Status::invalid_argument(std::string(primary.status().message()) +
                                    ". If a new node has the lost node's address, give the id "
                                    "that 'syntropy cluster status' shows");
  }
  LostShard lost{(*primary)->slots, {}};
  if (lost.slots.empty()) {
    return Status::invalid_argument(
        name + " has no slots to take. Remove it with 'syntropy cluster remove'");
  }
  for (const ClusterMember& node : members) {
    if (&node != *primary && node.primary != (*primary)->id) continue;
    if (!node.failed || still_answers(nodes, node)) {
      return Status::invalid_argument(
          "the shard is not lost: " + node.address() +
          " is not down. If that is a replica, promote it with 'syntropy cluster failover'");
    }
    lost.nodes.push_back(node);
  }
  return lost;
}

Result<OperationSteps> replace_operation(const ClusterMembers& members, const ClusterMember& added,
                                         const LostShard& lost) {
  assert(!lost.slots.empty());
  if (!added.primary.empty()) return is_replica_already(added);
  const auto entry = find_myself(members);
  if (!entry.ok()) return entry.status();
  OperationSteps steps = join_steps(members, **entry, added);
  // The node forgets the owner for a moment, and claims the slots under a higher epoch.
  steps.push_back({StepKind::kTell, added, with_slots({"CLUSTER", "DELSLOTSRANGE"}, lost.slots)});
  steps.push_back({.kind = StepKind::kInsist,
                   .node = added,
                   .words = with_slots({"CLUSTER", "ADDSLOTSRANGE"}, lost.slots),
                   .awaited = "it has found the lost nodes silent"});
  for (const ClusterMember& node : lost.nodes) {
    steps.push_back({.kind = StepKind::kInsist,
                     .node = added,
                     .words = {"CLUSTER", "FORGET", node.id},
                     .awaited = "the lost nodes are forgotten"});
  }
  steps.push_back(copy_functions_step(**entry, added));
  return steps;
}

Result<OperationSteps> move_operation(const ClusterMembers& members,
                                      const Result<std::vector<PlannedMove>>& moves) {
  constexpr size_t kRangesShown = 4;
  if (!moves.ok()) return moves.status();
  OperationSteps steps;
  for (const PlannedMove& move : *moves) {
    const auto from = live_primary(members, move.from);
    const auto to = from.ok() ? live_primary(members, move.to) : from;
    if (!to.ok()) return to.status();
    RespCommand words = with_slots({"CLUSTER", "MIGRATESLOTS", "SLOTSRANGE"}, move.slots);
    words.insert(words.end(), {"NODE", move.to});
    const size_t ranges = move.slots.ranges().size();
    steps.push_back(
        {StepKind::kMove, **from, std::move(words), **to, move.slots,
         fmt::format("Move {} slots ({}) from {} to {}.", move.slots.count(),
                     ranges > kRangesShown ? fmt::format("{} ranges", ranges) : move.slots.text(),
                     (*from)->address(), (*to)->address())});
  }
  return steps;
}

bool waits_for_place(NodeCaller& nodes, const ClusterMember& node) {
  if (!node.is_primary() || !node.slots.empty() || !can_be_asked(node)) return false;
  const std::string shards = option_of(nodes, node, "cluster-shards");
  if (shards.empty() || shards == "0" || option_of(nodes, node, "seeds").empty()) return false;
  const InfoFields options = {{"replicas", option_of(nodes, node, "cluster-replicas")}};
  const InfoFields info = parse_info(reply_text(nodes.ask(node, {"INFO", "replication"})));
  return !info.empty() &&
         field_number(info, "connected_slaves") < field_number(options, "replicas");
}

ClusterMembers placed_members(NodeCaller& nodes, ClusterMembers members) {
  const auto self = find_myself(members);
  const MachineView machines = self.ok() ? nodes.machines_at(**self) : MachineView();
  std::erase_if(members, [&](const ClusterMember& node) {
    return machines.find(node.id) != nullptr || waits_for_place(nodes, node);
  });
  return members;
}

Result<OperationSteps> rebalance_operation(NodeCaller& nodes, const ClusterMembers& members,
                                           SlotLoad by,
                                           const std::map<std::string, double>& weights,
                                           double threshold_percent) {
  const auto self = find_myself(members);
  if (const MachineView view = self.ok() ? nodes.machines_at(**self) : MachineView();
      !view.machines.empty() && !view.is_paused) {
    return Status::invalid_argument(
        "machines balance their slots by themselves, and would undo this. To place slots by hand, "
        "send "
        "one of them CONFIG SET machine-placement no");
  }
  const ClusterMembers placed = placed_members(nodes, members);
  if (by == SlotLoad::kCount)
    return with_functions(
        move_operation(placed, plan_rebalance(placed, weights, threshold_percent)));
  const auto ask = [&nodes](const ClusterMember& node,
                            const RespCommand& command) -> Result<std::vector<std::string>> {
    const Result<RespReply> reply = nodes.ask(node, command);
    if (!reply.ok()) return reply.status();
    return reply->flattened();
  };
  const auto loads = gather_slot_loads(members, by, ask);
  if (!loads.ok()) return loads.status();
  return with_functions(
      move_operation(placed, plan_rebalance_of(*loads, placed, weights, threshold_percent)));
}

Result<OperationSteps> remove_operation(const ClusterMembers& members,
                                        const ClusterMember& leaving) {
  const std::string address = leaving.address();
  if (leaving.failed && !leaving.slots.empty()) {
    return Status::invalid_argument(
        address +
        " is down and still owns slots. Start it or promote its replica. If its "
        "whole shard is lost, use 'syntropy cluster add --in-place-of'");
  }
  const ClusterMember* const other = other_primary(members, leaving);
  if (other == nullptr)
    return Status::invalid_argument(
        "no other primary would be left. If it has a replica, promote that first");
  Result<OperationSteps> steps =
      with_functions(move_operation(members, plan_removal(members, leaving)));
  if (!steps.ok()) return steps;
  // This also opens the dashboard's connection while the node still counts as a member.
  if (!leaving.failed)
    steps->push_back(
        {.node = leaving, .words = {"PING"}, .text = "Check that " + address + " answers."});
  steps->push_back({.kind = StepKind::kInsist,
                    .node = *other,
                    .words = {"CLUSTER", "FORGET", leaving.id},
                    .text = "Remove " + address + " from the cluster." +
                            (leaving.failed ? " Writes that only it has are lost." : ""),
                    .awaited = "it can be forgotten"});
  // First, because the shard may need the leaving member for the change of its members.
  if (const auto primary = live_primary(members, leaving.primary);
      !leaving.primary.empty() && primary.ok()) {
    steps->push_back(await_voters_step(**primary, {}));
    steps->back().peer = leaving;
  }
  if (leaving.failed) return steps;
  steps->push_back({.kind = StepKind::kInsist,
                    .node = leaving,
                    .words = {"CLUSTER", "RESET", "SOFT"},
                    .text = "Reset " + address + " to an empty node.",
                    .awaited = "it is reset"});
  return steps;
}

OperationSteps failover_operation(const ClusterMembers& members, const ClusterMember& replica,
                                  const std::string& how) {
  assert(how == "safe" || how == "force" || how == "takeover");
  const auto primary = find_member(members, replica.primary);
  OperationStep step{.kind = StepKind::kFailover,
                     .node = replica,
                     .words = {"CLUSTER", "FAILOVER"},
                     .slots = primary.ok() ? (*primary)->slots : SlotRanges::all(),
                     .text = fmt::format("Promote {} in place of {} ({}).", replica.address(),
                                         primary.ok() ? (*primary)->address() : "its primary", how),
                     .awaited = "it is the primary"};
  if (how != "safe") step.words.push_back(how);
  return {step, {.kind = StepKind::kAwaitLead, .node = replica, .awaited = "it leads its shard"}};
}

}  // namespace syntropy
