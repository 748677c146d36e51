#include "server/cluster/machines/front_agent.h"

#include <algorithm>
#include <numeric>
#include <utility>

#include "membership/machines/forecast.h"
#include "server/system/logger.h"

namespace syntropy {
namespace {

constexpr TimeMs kBusyTickMs = 100;
constexpr TimeMs kIdleTickMs = 400;

FrontFact own_front(const Membership& membership) {
  return membership.machine().value_or(MachineFact()).front.value_or(FrontFact());
}

bool is_gone(const Membership& membership, const NodeId& node) {
  return membership.has_forgotten(node) && membership.members().find(node) == nullptr;
}

}  // namespace

FrontAgent::Ready FrontAgent::tick(const Local& local) {
  Membership& membership = cluster_.membership();
  const TimeMs now = cluster_.now();
  const FrontFact before = own_front(membership);
  FrontFact fact = local.fact;
  fact.folders = local.nodes.size() + local.retired;
  fact.is_founder = before.is_founder && membership.slots().owner_count() == 0;
  fact.leaving = before.leaving;
  std::erase_if(fact.leaving,
                [&](const NodeId& id) { return membership.members().find(id) == nullptr; });
  const bool was_removed = std::ranges::count(fact.leaving, membership.self()) != 0;
  if (was_forgotten() && !local.nodes.empty()) return retire_all(local);
  if (was_forgotten() && !was_removed) return start_anew();

  forget_silent_contacts(now);
  review(now);
  Ready ready;
  fact.order = plan(now, &ready);
  if (fact.order && std::exchange(logged_, fact.order) != fact.order)
    logger().info("placement: {}", describe_step(fact.order, report_->layout));
  if (fact != before) membership.set_machine({fact}, now);
  for (size_t i = 0; i < local.nodes.size(); ++i) {
    if (is_gone(membership, local.nodes[i])) ready.retire.push_back(i);
  }
  ready.starts_node = !fact.is_stopping && fact.has_free_port && needs_node(local);
  ready.deletes_retired = local.retired != 0 && able_since_ && has_all_copies();
  ready.next_tick_ms = report_->plan.step || fact.is_founder ? kBusyTickMs : kIdleTickMs;
  cluster_.obey_membership();
  return ready;
}

void FrontAgent::review(TimeMs now) {
  const Membership& membership = cluster_.membership();
  MachineLayout layout = watch_.view(membership, now);
  auto report = std::make_shared<MachineReport>(
      report_ && report_->layout == layout ? *report_ : report_machines(std::move(layout), now));
  if (!report_ || report->plan.step != report_->plan.step || report->rows != report_->rows)
    advanced_at_ = now;
  report->at = now;
  report->stalled_ms = now - advanced_at_;
  report_ = std::move(report);
  if (membership.is_listening() || membership.health(now) == ClusterHealth::kCutOff) {
    able_since_.reset();
  } else if (!able_since_) {
    able_since_ = now;
  }
}

// A process that has met this front, and has died before it told anything, is known nowhere else.
void FrontAgent::forget_silent_contacts(TimeMs now) {
  constexpr TimeMs kWaitInNodeTimeouts = 10;
  Membership& membership = cluster_.membership();
  std::map<NodeId, TimeMs> contacts;
  for (const MemberRecordPtr& member : membership.members()) {
    if (member->entries.empty() && member->id != membership.self())
      contacts[member->id] = contacts_.contains(member->id) ? contacts_.at(member->id) : now;
  }
  contacts_ = std::move(contacts);
  for (const auto& [contact, since] : contacts_) {
    if (able_since_ && now >= since + kWaitInNodeTimeouts * membership.node_timeout_ms())
      (void)membership.forget(contact, now);
  }
}

// A forgotten node gets no gossip. Only its seeds tell it.
bool FrontAgent::was_forgotten() const {
  return std::ranges::count(cluster_.seed_problems(), FormationProblem::Kind::kRemoved,
                            &FormationProblem::kind) != 0;
}

// The cluster forgets a machine only after its nodes, and no gossip tells them so.
FrontAgent::Ready FrontAgent::retire_all(const Local& local) {
  Ready ready{.retire = std::vector<size_t>(local.nodes.size()), .next_tick_ms = kIdleTickMs};
  std::iota(ready.retire.begin(), ready.retire.end(), 0);
  return ready;
}

// Its view is of the time before. Under a new id, it brings none of that into the cluster.
FrontAgent::Ready FrontAgent::start_anew() {
  // For a moment after a reset, the problems are still those of the former id.
  if (!reset_at_ || cluster_.now() >= *reset_at_ + kIdleTickMs * 2) {
    reset_at_ = cluster_.now();
    logger().warn("the cluster has replaced this machine, so it joins again as a new one");
    if (const Status reset = cluster_.reset(/*hard=*/true); !reset.ok())
      logger().error("this machine can't take a new id: {}", reset.message());
  }
  return {.next_tick_ms = kIdleTickMs};
}

// Returns the order to gossip.
PlacementStep FrontAgent::plan(TimeMs now, Ready* ready) {
  Membership& membership = cluster_.membership();
  // After a start or a cut, gossip needs a moment to bring what has happened meanwhile.
  const bool is_informed = able_since_ && now >= *able_since_ + membership.node_timeout_ms() / 2;
  if (!is_informed || find_planner(membership, report_->layout) != membership.self()) return {};
  PlacementStep order = report_->plan.order();
  ready->copy = copy_functions(order);
  if (ready->copy && order.kind == PlacementStep::Kind::kMove) return {};
  if (order.kind == PlacementStep::Kind::kDismiss) (void)membership.forget(order.node, now);
  return order;
}

std::optional<FrontAgent::FunctionCopy> FrontAgent::copy_functions(const PlacementStep& order) {
  const MachineLayout& layout = report_->layout;
  const bool is_first_move =
      order.kind == PlacementStep::Kind::kMove && layout.find_shard(order.to_shard)->slots.empty();
  const MachineLayout::Shard* to = new_shard_ ? layout.find_shard(new_shard_->id) : nullptr;
  const bool is_due_again = to != nullptr && !to->slots.empty();
  if (is_due_again) new_shard_->functions = Functions::kWantedAgain;
  if (!is_due_again && is_first_move && (to == nullptr || to->id != order.to_shard)) {
    new_shard_ = {order.to_shard, order.shard};
    to = layout.find_shard(order.to_shard);
  }
  if (!new_shard_ || (!is_due_again && !is_first_move) ||
      new_shard_->functions == Functions::kCopied)
    return std::nullopt;
  const MachineLayout::Shard* const from = layout.find_shard(new_shard_->source);
  if (from != nullptr) return FunctionCopy{from->primary().id, to->primary().id};
  new_shard_.reset();
  return std::nullopt;
}

void FrontAgent::note_functions_copied() {
  if (new_shard_ && new_shard_->functions == Functions::kWanted) {
    new_shard_->functions = Functions::kCopied;
  } else {
    new_shard_.reset();
  }
}

bool FrontAgent::needs_node(const Local& local) const {
  const Membership& membership = cluster_.membership();
  // A node finds its cluster at the address of its front.
  if (membership.address().host.empty()) return false;
  if (own_front(membership).is_founder) return local.nodes.empty() && local.retired == 0;
  const PlacementStep order = present_order(membership);
  if (order.kind != PlacementStep::Kind::kStart && order.kind != PlacementStep::Kind::kAdd)
    return false;
  const bool are_all_placed = std::ranges::all_of(local.nodes, [&](const NodeId& node) {
    const auto is_it = [&node](const MachineLayout::Shard& spare) {
      return spare.primary().id == node;
    };
    return report_->layout.find_node(node) != nullptr &&
           std::ranges::none_of(report_->layout.spares, is_it);
  });
  if (!are_all_placed) return false;
  if (order.kind == PlacementStep::Kind::kStart && order.machine == membership.self()) return true;
  // A new node listens for a second before it joins. So the machines of the next steps start theirs now.
  return std::ranges::count(forecast_placement(report_->layout, kMachineCopies).starts,
                            membership.self()) != 0;
}

bool FrontAgent::has_all_copies() const {
  const MachineLayout& layout = report_->layout;
  return layout.has_all_slots && layout.unmanaged.empty() &&
         std::ranges::all_of(layout.shards, [](const MachineLayout::Shard& shard) {
           return shard.slots.empty() || MachineLayout::count_copies(shard) >= kMachineCopies;
         });
}

Status set_machine_leaving(Membership& membership, const NodeId& machine, bool is_leaving,
                           TimeMs now) {
  FrontFact fact = own_front(membership);
  const bool was_listed = std::erase(fact.leaving, machine) != 0;
  if (!is_leaving && !was_listed)
    return Status::invalid_argument("this front was not told to remove that machine");
  if (is_leaving && fact.leaving.size() == kMaxLeavingMachines)
    return Status::invalid_argument("a front removes at most 64 machines at a time");
  if (is_leaving) fact.leaving.push_back(machine);
  membership.set_machine({fact}, now);
  return {};
}

}  // namespace syntropy
