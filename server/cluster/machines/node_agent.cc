#include "server/cluster/machines/node_agent.h"

#include <algorithm>
#include <set>
#include <utility>

#include "membership/machines/layout_watch.h"
#include "server/cluster/standing.h"

namespace syntropy {
namespace {

using OrderKind = PlacementStep::Kind;

constexpr TimeMs kFirstRetryMs = 250;
constexpr unsigned kMaxDoublings = 7;  // 32 s
constexpr TimeMs kFiguresMs = 2000;    // they change all the time, and each change is a rumour

std::string printable_error(std::string_view text) {
  std::string shown(text.substr(0, kMaxStepErrorBytes));
  std::ranges::replace_if(
      shown, [](char c) { return c < ' ' || c > '~'; }, '?');
  return shown;
}

// The newest move of slots away from this node.
std::optional<SlotMigration> last_export(const SlotMoves& mover) {
  std::vector<SlotMigration> moves = mover.migrations();
  const auto last =
      std::find_if(moves.rbegin(), moves.rend(), [](const auto& move) { return move.exports; });
  return last != moves.rend() ? std::optional(std::move(*last)) : std::nullopt;
}

NodeId machine_of(const Membership& membership, const NodeId& node) {
  const MemberRecordPtr* const record = membership.members().find(node);
  return record != nullptr ? machine_fact_of(**record).value_or(MachineFact()).machine : NodeId();
}

// A member that is dropped votes no more. If another one is lost before that change has ended, the former
// members never have a majority again. But half of them follow this primary, so it has every commit.
bool is_stalled_by_removal(const ShardGroup& group) {
  const Leadership& leadership = group.leadership();
  const auto follows = [&](const NodeId& node) {
    return !std::ranges::contains(leadership.missing, node);
  };
  const std::vector<NodeId>& former = leadership.config.former;
  return group.counts_departed() && !former.empty() &&
         2 * static_cast<size_t>(std::ranges::count_if(former, follows)) == former.size();
}

}  // namespace

void NodeAgent::tick(const Local& local) {
  const Membership& membership = cluster_.membership();
  if (!membership.is_listening() && !membership.yields_to_twin()) {
    take_first_slots();
    end_stale_arrivals();
    // A node that is cut off may have an old view. But an empty node risks nothing.
    if (is_spare() || membership.health(cluster_.now()) != ClusterHealth::kCutOff)
      follow(present_order(membership));
  }
  publish(local);
  cluster_.obey_membership();
}

bool NodeAgent::holds_slots() const {
  const Membership& membership = cluster_.membership();
  const ShardSlots& agreed = membership.group().slots();
  if (!agreed.served.empty() || !agreed.leaving.empty() || !agreed.orphaned.empty()) return true;
  const OwnershipState& own = membership.epochs();
  return !membership.primary() &&
         !(own.slots.empty() && own.given.empty() && own.spare.empty() && agreed.arriving.empty());
}

bool NodeAgent::is_spare() const {
  const Membership& membership = cluster_.membership();
  return !membership.primary() && membership.group().known().nodes.size() == 1 && !holds_slots();
}

void NodeAgent::publish(const Local& local) {
  Membership& membership = cluster_.membership();
  const MachineFact before = membership.machine().value_or(MachineFact());
  const std::shared_ptr<const ShardStanding> standing = cluster_.standing();
  MachineFact fact = before;
  NodeFact& node = fact.node;
  node.counts = standing && standing->shard == membership.shard() &&
                standing->vote == ShardStanding::VoteState::kCounts &&
                standing->config.members.size() > 1 && !is_stalled_by_removal(membership.group());
  node.holds_slots = holds_slots();
  node.is_archived = local.is_archived;
  node.moving = cluster_.mover().leaving();
  const std::optional<SlotMigration> move =
      node.moving.empty() ? std::nullopt : last_export(cluster_.mover());
  node.moving_to = move ? membership.shard_of(move->target) : NodeId();
  node.error = printable_error(move ? move->message : error_);
  if (cluster_.now() >= figures_at_) {
    figures_at_ = cluster_.now() + kFiguresMs;
    const bool copies = membership.primary() && !node.counts;
    node.rows = move ? move->rows : 0;
    if (copies) node.rows = cluster_.replication().primary.synced_rows;
    // The size matters only for the room on a disk. So a change of less than a sixteenth is not told.
    const auto [low, high] = std::minmax(local.store_bytes, before.node.store_bytes);
    if (high - low > low / 16) node.store_bytes = local.store_bytes;
  }
  if (fact != before) membership.set_machine(fact, cluster_.now());
}

// The founder starts one node, and no other until the slots have an owner.
void NodeAgent::take_first_slots() {
  Membership& membership = cluster_.membership();
  if (membership.slots().owner_count() != 0 || !is_spare()) return;
  const MemberRecordPtr* const front =
      membership.members().find(machine_of(membership, membership.self()));
  const std::optional<MachineFact> fact =
      front != nullptr ? machine_fact_of(**front) : std::nullopt;
  if (fact && fact->front && fact->front->is_founder)
    (void)membership.add_slots(SlotRanges::all(), cluster_.now());
}

// When the rows of a failed move leave, the shard stops expecting their slots. That fails while its config
// changes, and the shard would then never count as empty. As spare slots, they leave once more.
void NodeAgent::end_stale_arrivals() {
  Membership& membership = cluster_.membership();
  const OwnershipState& own = membership.epochs();
  if (membership.primary() || !own.spare.empty() || !membership.custodian().is_settled()) return;
  SlotRanges expected;
  for (const ShardSlots::Share& arrival : membership.group().slots().arriving)
    expected.add(arrival.slots.difference(own.slots));
  if (expected.empty()) return;
  const auto add_spare = [&expected](SlotCustodian& custodian) {
    custodian.add_spare(expected);
    return Status();
  };
  (void)membership.change_slots(add_spare, cluster_.now());
}

void NodeAgent::follow(const PlacementStep& order) {
  // A planner orders a move for as long as it runs. So the pause counts from the move's end, or the next
  // attempt would begin before the planner has seen that end and can choose another step.
  if (!cluster_.mover().leaving().empty()) pause_retries();
  if (order && !is_own_part(order)) return;
  if (std::exchange(tried_, order) != order) {
    attempts_ = 0;
    retry_at_ = 0;
    error_.clear();
  }
  if (!order || cluster_.now() < retry_at_) return;
  pause_retries();
  ++attempts_;
  error_ = carry_out(order).message();
}

void NodeAgent::pause_retries() {
  retry_at_ = cluster_.now() + (kFirstRetryMs << std::min(attempts_, kMaxDoublings));
}

// False also if that part is done, or under way.
bool NodeAgent::is_own_part(const PlacementStep& order) const {
  const Membership& membership = cluster_.membership();
  const bool is_named = order.node == membership.self();
  const bool leads = !membership.primary() && membership.shard() == order.shard;
  switch (order.kind) {
    case OrderKind::kAdd:
      return is_named && is_spare();
    case OrderKind::kDrop:
      return leads && !is_named && membership.shard_of(order.node) == order.shard;
    case OrderKind::kLead:
      return is_named && membership.primary() && membership.shard() == order.shard;
    case OrderKind::kMove:
      return leads && membership.epochs().slots.contains(order.slots) && !order.slots.empty() &&
             cluster_.mover().leaving().empty();
    case OrderKind::kNone:
    case OrderKind::kStart:
    case OrderKind::kDismiss:
    case OrderKind::kAwait:
      break;
  }
  return false;
}

Status NodeAgent::carry_out(const PlacementStep& order) {
  Membership& membership = cluster_.membership();
  switch (order.kind) {
    case OrderKind::kAdd:
      return membership.replicate(membership.primary_of_shard(order.shard), cluster_.now());
    case OrderKind::kDrop:
      return drop(order.node);
    case OrderKind::kLead:
      return membership.fail_over(FailoverMode::kDefault, cluster_.now());
    case OrderKind::kMove:
      return move(order);
    case OrderKind::kNone:
    case OrderKind::kStart:
    case OrderKind::kDismiss:
    case OrderKind::kAwait:
      break;
  }
  return {};
}

Status NodeAgent::drop(const NodeId& member) {
  Membership& membership = cluster_.membership();
  const Leadership& leadership = membership.group().leadership();
  const auto is_other_alive = [&](const KnownShard::Node& node) {
    return node.id != member && !node.silent;
  };
  // Without it, the shard begins anew from the nodes that it knows (ShardGroup).
  if (is_stalled_by_removal(membership.group()) &&
      std::ranges::contains(leadership.missing, member) &&
      std::cmp_greater_equal(
          std::ranges::count_if(membership.group().known().nodes, is_other_alive), kMachineCopies))
    return membership.forget(member, cluster_.now());
  std::set<NodeId> machines;
  for (const NodeId& node : leadership.config.members) {
    const bool follows = std::ranges::count(leadership.missing, node) == 0 &&
                         membership.liveness(node) == Liveness::kAlive;
    // A member that was dropped before is in the config until the next change.
    if (node != member && follows && machine_of(membership, node))
      machines.insert(machine_of(membership, node));
  }
  // During a change of the members, the former ones may still elect a primary without the new one.
  const bool has_enough =
      leadership.has_majority && !leadership.config.is_joint() && machines.size() >= kMachineCopies;
  // A primary that was replaced has no slots either.
  const bool is_empty =
      !holds_slots() && membership.primary_of_shard(membership.shard()) == membership.self();
  if (!has_enough && !is_empty)
    return Status::unavailable("fewer than three other members follow the primary");
  return membership.forget(member, cluster_.now());
}

Status NodeAgent::move(const PlacementStep& order) {
  const NodeId target = cluster_.membership().primary_of_shard(order.to_shard);
  if (!target) return Status::unavailable("the other shard has no primary");
  const std::optional<SlotMigration> last =
      attempts_ > 1 ? last_export(cluster_.mover()) : std::nullopt;
  cluster_.mover().start(order.slots, target);
  return last && !last->message.empty() ? Status::unavailable(last->message) : Status();
}

}  // namespace syntropy
