#include "server/admin/dashboard/action_plan.h"

#include <arpa/inet.h>
#include <fmt/format.h>

#include <algorithm>
#include <charconv>

namespace syntropy {
namespace {

using StepKind = ActionStep::Kind;

constexpr double kBalancedPercent = 2;

bool read_uint16(std::string_view text, uint16_t* number) {
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), *number);
  return error == std::errc() && end == text.data() + text.size();
}

Result<const ClusterMember*> live_member(const ActionInput& input, std::string_view name) {
  const auto member = find_member(input.members, name);
  if (!member.ok() || !(*member)->failed) return member;
  return Status::unavailable((*member)->address() + " is down. Start it first.");
}

Result<const ClusterMember*> live_primary(const ActionInput& input, std::string_view name) {
  const auto member = live_member(input, name);
  if (!member.ok() || (*member)->is_primary()) return member;
  return Status::invalid_argument((*member)->address() + " is not a primary.");
}

Result<ActionPlan> steps_of_moves(const ActionInput& input,
                                  const Result<std::vector<PlannedMove>>& moves) {
  constexpr size_t kRangesShown = 4;
  if (!moves.ok()) return moves.status();
  ActionPlan plan;
  for (const PlannedMove& move : *moves) {
    const auto from = live_primary(input, move.from);
    const auto to = from.ok() ? live_primary(input, move.to) : from;
    if (!to.ok()) return to.status();
    const size_t ranges = move.slots.ranges().size();
    plan.steps.push_back(
        {StepKind::kMove, **from, move_command(move),
         fmt::format("Move {} slots ({}) from {} to {}.", move.slots.count(),
                     ranges > kRangesShown ? fmt::format("{} ranges", ranges) : move.slots.text(),
                     (*from)->address(), (*to)->address())});
  }
  return plan;
}

Result<ActionPlan> rebalance_action(const ActionInput& input) {
  const std::string by = field_text(input.fields, "by");
  if (by == "slots")
    return steps_of_moves(input, plan_rebalance(input.members, {}, kBalancedPercent));
  const std::map<std::string, SlotLoad> kinds = {
      {"keys", SlotLoad::kKeys}, {"bytes", SlotLoad::kBytes}, {"traffic", SlotLoad::kTraffic}};
  if (!kinds.contains(by))
    return Status::invalid_argument("'by' must be slots, keys, bytes or traffic.");
  const auto loads = gather_slot_loads(input.members, kinds.at(by), input.ask);
  if (!loads.ok()) return loads.status();
  return steps_of_moves(input, plan_rebalance_of(*loads, input.members, {}, kBalancedPercent));
}

Result<ActionPlan> move_action(const ActionInput& input) {
  Result<SlotRanges> slots = SlotRanges::parse(field_text(input.fields, "slots"));
  if (!slots.ok()) return slots.status();
  const auto to = live_primary(input, field_text(input.fields, "to"));
  if (!to.ok()) return to.status();
  std::vector<PlannedMove> moves;
  for (const ClusterMember& from : input.members) {
    const SlotRanges owned = from.slots.intersection(*slots);
    slots->remove(owned);
    if (!owned.empty() && &from != *to) moves.push_back({from.id, (*to)->id, owned});
  }
  if (!slots->empty())
    return Status::invalid_argument("These slots have no owner: " + slots->text());
  return steps_of_moves(input, moves);
}

Result<ActionPlan> cancel_action(const ActionInput& input) {
  const auto node = live_primary(input, field_text(input.fields, "node"));
  if (!node.ok()) return node.status();
  return ActionPlan{{{StepKind::kTell,
                      **node,
                      {"CLUSTER", "CANCELSLOTMIGRATIONS"},
                      "Cancel all moves from " + (*node)->address() + "."}}};
}

Result<ActionPlan> failover_action(const ActionInput& input) {
  const auto node = live_member(input, field_text(input.fields, "node"));
  if (!node.ok()) return node.status();
  const std::string address = (*node)->address();
  const auto primary = find_member(input.members, (*node)->primary);
  if (!primary.ok()) return Status::invalid_argument(address + " is not a replica.");
  const std::string how = field_text(input.fields, "how");
  if (how != "safe" && how != "force" && how != "takeover")
    return Status::invalid_argument("'how' must be safe, force or takeover.");
  ActionStep step{
      StepKind::kFailover,
      **node,
      {"CLUSTER", "FAILOVER"},
      fmt::format("Promote {} in place of {} ({}).", address, (*primary)->address(), how)};
  if (how != "safe") step.words.push_back(how);
  return ActionPlan{{step}, how == "takeover" ? address : ""};
}

Result<ActionPlan> remove_action(const ActionInput& input) {
  const auto found = find_member(input.members, field_text(input.fields, "node"));
  if (!found.ok()) return found.status();
  const ClusterMember& node = **found;
  const std::string address = node.address();
  const ClusterMember* const other = other_primary(input.members, node);
  if (other == nullptr) return Status::invalid_argument("No other primary would be left.");
  if (node.failed && !node.slots.empty()) {
    return Status::invalid_argument(
        address + " is down and still owns slots. Start it or promote its replica first.");
  }
  Result<ActionPlan> plan = steps_of_moves(input, plan_removal(input.members, node));
  if (!plan.ok()) return plan;
  plan->confirm = address;
  std::vector<ActionStep>& steps = plan->steps;
  // This also opens the connection while the node still counts as a member.
  if (!node.failed)
    steps.push_back({StepKind::kTell, node, {"PING"}, "Check that " + address + " answers."});
  steps.push_back({StepKind::kInsist,
                   *other,
                   {"CLUSTER", "FORGET", node.id},
                   "Remove " + address + " from the cluster." +
                       (node.failed ? " Writes that only it has are lost." : "")});
  if (!node.failed)
    steps.push_back({StepKind::kInsist,
                     node,
                     {"CLUSTER", "RESET", "SOFT"},
                     "Reset " + address + " to an empty node."});
  return plan;
}

Result<ClusterMember> empty_node_at(const ActionInput& input, const std::string& address) {
  ClusterMember node;
  const size_t colon = address.rfind(':');
  node.host = address.substr(0, colon);
  std::erase_if(node.host, [](char c) { return c == '[' || c == ']'; });
  in6_addr ip{};
  const int family = node.host.find(':') == address.npos ? AF_INET : AF_INET6;
  if (colon == address.npos || address.find('\0') != address.npos ||
      !read_uint16(address.substr(colon + 1), &node.port) ||
      ::inet_pton(family, node.host.c_str(), &ip) != 1) {
    return Status::invalid_argument("'" + address + "' is not an IP address with a port.");
  }
  const auto view = input.ask(node, {"CLUSTER", "NODES"});
  const auto keys = view.ok() ? input.ask(node, {"DBSIZE"}) : view;
  if (!keys.ok()) return keys.status();
  const auto members = parse_cluster_nodes(view->empty() ? "" : view->front());
  if (!members.ok()) return members.status();
  if (members->size() != 1 || !members->front().slots.empty() ||
      find_member(input.members, members->front().id).ok()) {
    return Status::invalid_argument(address + " is already part of a cluster.");
  }
  if (keys->empty() || keys->front() != "0")
    return Status::invalid_argument(address + " holds keys. Only an empty node can join.");
  node.id = members->front().id;
  node.bus_port = members->front().bus_port;
  return node;
}

Result<ActionPlan> add_action(const ActionInput& input) {
  const Result<ClusterMember> node = empty_node_at(input, field_text(input.fields, "address"));
  if (!node.ok()) return node.status();
  const std::string address = node->address();
  const ActionStep join{
      StepKind::kJoin,
      *node,
      {"CLUSTER", "MEET", node->host, std::to_string(node->port), std::to_string(node->bus_port)},
      "Add " + address + " to the cluster."};
  const std::string wanted = field_text(input.fields, "primary");
  if (wanted.empty())
    return ActionPlan{{join,
                       {StepKind::kCopyFunctions,
                        *node,
                        {},
                        "Copy the cluster's functions to " + address + "."}}};
  const auto primary = live_primary(input, wanted);
  if (!primary.ok()) return primary.status();
  return ActionPlan{{join,
                     {StepKind::kFollow,
                      *node,
                      {"CLUSTER", "REPLICATE", (*primary)->id},
                      "Make " + address + " a replica of " + (*primary)->address() +
                          ", and wait for its copy."}}};
}

Result<ActionPlan> serve_rest_action(const ActionInput& input) {
  ActionPlan plan;
  for (const ClusterMember& node : input.members) {
    if (node.failed || node.handshake) continue;
    plan.steps.push_back({StepKind::kTell,
                          node,
                          {"CONFIG", "SET", "cluster-require-full-coverage", "no"},
                          "Set 'cluster-require-full-coverage no' on " + node.address() + "."});
  }
  return plan;
}

Result<ActionPlan> snapshot_action(const ActionInput& input) {
  const auto node = live_member(input, field_text(input.fields, "node"));
  if (!node.ok()) return node.status();
  return ActionPlan{{{StepKind::kSnapshot,
                      **node,
                      {"BGSAVE"},
                      "Make a snapshot on " + (*node)->address() + "."}}};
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
