#include "server/admin/dashboard/action_plan.h"

#include <algorithm>

#include "membership/base/facts.h"
#include "storage/base/text.h"

namespace syntropy {
namespace {

constexpr double kBalancedPercent = 2;

Result<ActionPlan> plan_of(Result<OperationSteps> steps, std::string confirm = {}) {
  if (!steps.ok()) return steps.status();
  return ActionPlan{std::move(*steps), std::move(confirm)};
}

Result<ActionPlan> rebalance_action(const ActionInput& input) {
  const std::map<std::string, SlotLoad> loads = {{"slots", SlotLoad::kCount},
                                                 {"keys", SlotLoad::kKeys},
                                                 {"bytes", SlotLoad::kBytes},
                                                 {"traffic", SlotLoad::kTraffic}};
  const auto by = loads.find(field_text(input.fields, "by"));
  if (by == loads.end())
    return Status::invalid_argument("'by' must be slots, keys, bytes or traffic.");
  return plan_of(rebalance_operation(input.nodes, input.members, by->second, {}, kBalancedPercent));
}

Result<ActionPlan> move_action(const ActionInput& input) {
  Result<SlotRanges> slots = SlotRanges::parse(field_text(input.fields, "slots"));
  if (!slots.ok()) return slots.status();
  const auto to = live_primary(input.members, field_text(input.fields, "to"));
  if (!to.ok()) return to.status();
  std::vector<PlannedMove> moves;
  for (const ClusterMember& from : input.members) {
    const SlotRanges owned = from.slots.intersection(*slots);
    slots->remove(owned);
    if (!owned.empty() && &from != *to) moves.push_back({from.id, (*to)->id, owned});
  }
  if (!slots->empty())
    return Status::invalid_argument("These slots have no owner: " + slots->text());
  return plan_of(move_operation(input.members, moves));
}

Result<ActionPlan> cancel_action(const ActionInput& input) {
  const auto node = live_primary(input.members, field_text(input.fields, "node"));
  if (!node.ok()) return node.status();
  return ActionPlan{{{.node = **node,
                      .words = {"CLUSTER", "CANCELSLOTMIGRATIONS"},
                      .text = "Cancel all moves from " + (*node)->address() + "."}}};
}

Result<ActionPlan> failover_action(const ActionInput& input) {
  const auto node = live_member(input.members, field_text(input.fields, "node"));
  if (!node.ok()) return node.status();
  const std::string address = (*node)->address();
  const auto primary = find_member(input.members, (*node)->primary);
  if (!primary.ok()) return Status::invalid_argument(address + " is not a replica.");
  const std::string how = field_text(input.fields, "how");
  if (how != "safe" && how != "force" && how != "takeover")
    return Status::invalid_argument("'how' must be safe, force or takeover.");
  return plan_of(failover_operation(input.members, **node, how), how == "takeover" ? address : "");
}

Result<ActionPlan> remove_action(const ActionInput& input) {
  const auto node = find_member(input.members, field_text(input.fields, "node"));
  if (!node.ok()) return node.status();
  if (input.nodes.machines_at(**node).find((*node)->id) != nullptr)
    return Status::invalid_argument("That is a machine. Remove it with 'syntropy cluster remove'.");
  return plan_of(remove_operation(placed_members(input.nodes, input.members), **node),
                 (*node)->address());
}

Result<ClusterMember> empty_node_at(const ActionInput& input, const std::string& address) {
  ClusterMember node;
  const size_t colon = address.rfind(':');
  node.host = address.substr(0, colon);
  std::erase_if(node.host, [](char c) { return c == '[' || c == ']'; });
  if (colon == address.npos || node.host.empty() ||
      !parse_number(address.substr(colon + 1), &node.port) || !valid_host(node.host)) {
    return Status::invalid_argument("'" + address + "' is not a host with a port.");
  }
  return find_empty_node(input.nodes, input.members, node.host, node.port);
}

Result<ActionPlan> add_action(const ActionInput& input) {
  const Result<ClusterMember> node = empty_node_at(input, field_text(input.fields, "address"));
  if (!node.ok()) return node.status();
  const std::string wanted = field_text(input.fields, "primary");
  if (wanted.empty()) return plan_of(add_operation(input.nodes, input.members, *node, nullptr));
  const auto primary = wanted == "auto" ? neediest_primary(input.nodes, input.members, *node)
                                        : live_primary(input.members, wanted);
  if (!primary.ok()) return primary.status();
  return plan_of(add_operation(input.nodes, input.members, *node, *primary));
}

Result<ActionPlan> serve_rest_action(const ActionInput& input) {
  ActionPlan plan;
  for (const ClusterMember& node : input.members) {
    if (node.failed || node.handshake) continue;
    plan.steps.push_back(
        {.node = node,
         .words = {"CONFIG", "SET", "cluster-require-full-coverage", "no"},
         .text = "Set 'cluster-require-full-coverage no' on " + node.address() + "."});
  }
  return plan;
}

Result<ActionPlan> snapshot_action(const ActionInput& input) {
  const auto node = live_member(input.members, field_text(input.fields, "node"));
  if (!node.ok()) return node.status();
  return ActionPlan{{{.kind = OperationStep::Kind::kSnapshot,
                      .node = **node,
                      .words = {"BGSAVE"},
                      .text = "Make a snapshot on " + (*node)->address() + "."}}};
}

constexpr ActionKind kActionKinds[] = {
    // The address gets this node's password and the cluster's secret, so the user must be allowed to read both.
    {"add",
     "cluster|meet cluster|replicate cluster|secret config|get function|dump function|restore",
     add_action, true},
    {"remove", "cluster|forget cluster|migrateslots cluster|reset", remove_action, true},
    {"rebalance", "cluster|migrateslots cluster|slot-stats", rebalance_action, true},
    {"move", "cluster|migrateslots", move_action, true},
    {"cancel-move", "cluster|cancelslotmigrations", cancel_action},
    {"failover", "cluster|failover", failover_action},
    {"serve-rest", "config|set", serve_rest_action},
    {"snapshot", "bgsave", snapshot_action, false, false},
};

}  // namespace

std::span<const ActionKind> action_kinds() { return kActionKinds; }

}  // namespace syntropy
