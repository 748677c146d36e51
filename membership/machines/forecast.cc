#include "membership/machines/forecast.h"

#include <algorithm>
#include <cassert>
#include <utility>

#include "storage/base/random.h"

namespace syntropy {
namespace {

using StepKind = PlacementStep::Kind;

std::string short_id(const NodeId& id) { return id.hex().substr(0, 8); }

// Plays one step on a layout whose spares are among its shards.
class StepPlayer {
 public:
  StepPlayer(const PlacementStep& step, MachineLayout* layout) : step_(step), layout_(*layout) {}

  void play() {
    switch (step_.kind) {
      case StepKind::kNone:
        break;
      case StepKind::kStart:
        return start();
      case StepKind::kAdd:
        return add();
      case StepKind::kDrop:
      case StepKind::kDismiss:
        return remove();
      case StepKind::kLead:
        return std::iter_swap(shard(step_.shard).members.begin(), member());
      case StepKind::kMove:
        return move();
      case StepKind::kAwait:
        return finish(shard(step_.shard));
    }
  }

 private:
  using Shard = MachineLayout::Shard;

  Shard& shard(const NodeId& id) {
    const auto found = std::ranges::find(layout_.shards, id, &Shard::id);
    assert(found != layout_.shards.end());
    return *found;
  }
  std::vector<MachineLayout::Node>::iterator member() {
    return std::ranges::find(shard(step_.shard).members, step_.node, &MachineLayout::Node::id);
  }
  static void finish(Shard& shard) {
    for (MachineLayout::Node& node : shard.members) {
      node.fact.counts = true;
      node.fact.holds_slots = !shard.slots.empty();
    }
  }
  void resize(Shard& shard, uint64_t added, uint64_t removed) {
    for (MachineLayout::Node& node : shard.members) {
      uint64_t& used = layout_.machines[node.machine].used_bytes;
      used = used + added - std::min(used, removed);
      node.fact.store_bytes =
          node.fact.store_bytes + added - std::min(node.fact.store_bytes, removed);
    }
  }

  void start() {
    SeededRandom random(step_.machine.prefix());
    NodeId id = NodeId::random(random);
    while (layout_.find_shard(id) != nullptr || layout_.find_node(id) != nullptr)
      id = NodeId::random(random);
    const auto machine =
        static_cast<size_t>(layout_.find_machine(step_.machine) - layout_.machines.data());
    layout_.shards.push_back({id, {{.id = id, .machine = machine}}});
  }
  void add() {
    MachineLayout::Node node = *layout_.find_node(step_.node);
    std::erase_if(layout_.shards,
                  [&](const Shard& spare) { return spare.primary().id == node.id; });
    Shard& to = shard(step_.shard);
    node.fact = to.primary().fact;
    layout_.machines[node.machine].used_bytes += node.fact.store_bytes;
    to.members.push_back(std::move(node));
    to.members.front().fact.counts = to.members.back().fact.counts = true;
  }
  void remove() {
    if (step_.node == step_.machine) return remove_machine();
    MachineLayout::Machine& machine = layout_.machines[member()->machine];
    machine.used_bytes -= std::min(machine.used_bytes, member()->fact.store_bytes);
    machine.has_free_port = true;
    shard(step_.shard).members.erase(member());
    std::erase_if(layout_.shards, [](const Shard& one) { return one.members.empty(); });
  }
  void remove_machine() {
    const auto machine =
        std::ranges::find(layout_.machines, step_.machine, &MachineLayout::Machine::id);
    const auto index = static_cast<size_t>(machine - layout_.machines.begin());
    layout_.machines.erase(machine);
    for (Shard& one : layout_.shards) {
      for (MachineLayout::Node& node : one.members) node.machine -= node.machine > index ? 1 : 0;
    }
  }
  void move() {
    Shard& from = shard(step_.shard);
    Shard& to = shard(step_.to_shard);
    const SlotRanges slots = from.slots.intersection(step_.slots);
    const uint64_t bytes =
        slots.empty() ? 0 : from.primary().fact.store_bytes / from.slots.count() * slots.count();
    resize(from, 0, bytes);
    resize(to, bytes, 0);
    from.slots.remove(slots);
    to.slots.add(slots);
    from.members.front().fact.moving_to = {};
    finish(from);
    finish(to);
  }

  const PlacementStep& step_;
  MachineLayout& layout_;
};

}  // namespace

void apply_step(const PlacementStep& step, MachineLayout* layout) {
  std::vector<MachineLayout::Shard>& shards = layout->shards;
  std::ranges::move(std::exchange(layout->spares, {}), std::back_inserter(shards));
  StepPlayer(step, layout).play();
  std::ranges::sort(shards, {}, &MachineLayout::Shard::id);
  for (MachineLayout::Machine& machine : layout->machines) machine.has_folders = false;
  for (MachineLayout::Shard& shard : std::exchange(shards, {})) {
    for (const MachineLayout::Node& node : shard.members)
      layout->machines[node.machine].has_folders = true;
    const bool is_spare = shard.members.size() == 1 && shard.slots.empty() && shard.has_primary;
    (is_spare ? layout->spares : shards).push_back(std::move(shard));
  }
}

std::string describe_step(const PlacementStep& step, const MachineLayout& layout) {
  const MachineLayout::Machine* const host = layout.find_machine(step.machine);
  const std::string machine = host != nullptr ? host->address : short_id(step.machine);
  const std::string shard = "shard " + short_id(step.shard);
  const MachineLayout::Shard* const known = layout.find_shard(step.shard);
  const bool is_empty = known != nullptr && known->slots.empty();
  switch (step.kind) {
    case StepKind::kNone:
      break;
    case StepKind::kStart:
      return "Start an empty node on " + machine;
    case StepKind::kAdd:
      return (is_empty ? "Give the new " + shard + " a member on " : "Copy " + shard + " to ") +
             machine;
    case StepKind::kDrop:
      return "Drop the " + (is_empty ? "empty " + shard : "copy of " + shard) + " on " + machine;
    case StepKind::kDismiss:
      return step.node == step.machine ? "Forget the machine " + machine
                                       : "Stop an empty node on " + machine;
    case StepKind::kLead:
      return "Hand " + shard + " over to " + machine;
    case StepKind::kMove:
      return "Move " + std::to_string(step.slots.count()) + " slots from " + shard + " to shard " +
             short_id(step.to_shard);
    case StepKind::kAwait:
      return "Wait until the member of " + shard + " on " + machine +
             (is_empty ? " is ready" : " has its copy");
  }
  return {};
}

std::string describe_obstacle(PlacementPlan::Obstacle obstacle, const MachineLayout& layout) {
  using Obstacle = PlacementPlan::Obstacle;
  switch (obstacle) {
    case Obstacle::kNone:
      break;
    case Obstacle::kUnmanaged:
      return "the node " + layout.unmanaged.front() + " is on no machine";
    case Obstacle::kPaused:
      return layout.machines[layout.paused_by.value_or(0)].address + " has 'machine-placement no'";
    case Obstacle::kUnownedSlots:
      return "some slots have no owner";
    case Obstacle::kTooFewMachines:
      return "fewer than three machines are up and stay";
    case Obstacle::kNoRoom:
      return "a disk would be more than " + std::to_string(kMaxDiskPercent) +
             "% full, or a machine has used all its 'machine-ports'";
    case Obstacle::kSilentMember:
      return "a machine or one of its nodes is silent, or has only just returned";
    case Obstacle::kArchiver:
      return "the archiver has not reached the node that is to take the writes";
  }
  return {};
}

PlacementForecast forecast_placement(MachineLayout layout, size_t max_steps) {
  PlacementForecast forecast;
  layout.paused_by.reset();
  // The steps that aren't listed count too, so that this ends whatever gossip has brought.
  for (size_t turn = 0;; ++turn) {
    const PlacementPlan plan = plan_placement(layout);
    forecast.obstacle = plan.step ? PlacementPlan::Obstacle::kNone : plan.obstacle;
    forecast.has_more = plan.step && (forecast.steps.size() == max_steps || turn > 4 * max_steps);
    if (!plan.step || forecast.has_more) break;
    if (plan.step.kind != StepKind::kStart && plan.step.kind != StepKind::kAwait)
      forecast.steps.push_back(describe_step(plan.step, layout));
    if (plan.step.kind == StepKind::kStart) forecast.starts.push_back(plan.step.machine);
    apply_step(plan.step, &layout);
  }
  forecast.end = std::move(layout);
  return forecast;
}

}  // namespace syntropy
