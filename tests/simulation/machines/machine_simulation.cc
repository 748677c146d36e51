#include "tests/simulation/machines/machine_simulation.h"

#include <algorithm>
#include <cmath>

#include "membership/machines/forecast.h"
#include "storage/base/slot.h"

namespace syntropy::testing {
namespace {

constexpr TimeMs kMachineLookMs = 100;
constexpr TimeMs kSettleMs = 120'000;

SimulationOptions for_machines(SimulationOptions options) {
  options.narrowing = {.layout = Layout::kCluster, .machines = true};
  return options;
}

}  // namespace

MachineSimulation::MachineSimulation(const SimulationOptions& options)
    : world_(for_machines(options)) {
  world_.settings().spool_step_ms = 0;  // no client writes through a spool
}

std::string MachineSimulation::run() {
  world_.trace(world_.mix().text());
  look();
  fleet_.found();
  const bool forms_under_faults = world_.random().one_in(4);
  if (!forms_under_faults) settle("the new cluster");
  world_.set_troubled(true);
  send_requests();
  fleet_.begin_faults();
  if (forms_under_faults) world_.run_for(world_.options().trouble_ms / 2);
  fleet_.begin_changes();
  world_.run_for(30 * world_.settings().node_timeout);
  world_.set_troubled(false);
  fleet_.repair();
  const TimeMs began = world_.now();
  settle("the cluster");
  world_.figures().rest_ms = world_.now() - began;
  if (!world_.over()) keys_.check();
  if (!world_.over()) banks_.check();
  return world_.violation();
}

void MachineSimulation::look() {
  if (world_.over()) return;
  world_.in(kMachineLookMs, [this] { look(); });
  fleet_.look();
  for (const auto& node : world_.nodes()) {
    if (!node->up()) continue;
    world_.observer().look(*node);
    look_at_members(*node);
    if (world_.options().trace) world_.trace_change(*node);
  }
}

void MachineSimulation::look_at_members(SimNode& node) {
  const Membership& membership = node.membership();
  const Leadership& leadership = membership.group().leadership();
  if (membership.epochs().slots.empty() || !leadership.has_majority) return;
  if (leadership.config.members.size() >= kMachineCopies) {
    whole_shards_.insert(membership.shard());
  } else if (whole_shards_.contains(membership.shard())) {
    world_.fail("the shard of " + node.name() + " has slots, and fewer than three members");
  }
}

// Clients go on while the cluster settles.
void MachineSimulation::send_requests() {
  if (world_.over()) return;
  world_.in(1 + world_.random().below(world_.troubled() ? 100 : 400), [this] { send_requests(); });
  world_.random().one_in(2) ? banks_.request() : keys_.write();
}

void MachineSimulation::settle(const std::string& what) {
  if (world_.run_until([this] { return unrest().empty(); }, kSettleMs))
    return world_.trace(what + " has settled");
  std::string plans;
  for (const SimMachine* const machine : fleet_.staying()) {
    const std::shared_ptr<const MachineReport> report = machine->report();
    if (!report) continue;
    plans += "\n  " + machine->name() + ": " + describe_step(report->plan.step, report->layout) +
             " " + describe_obstacle(report->plan.obstacle, report->layout) + " " + report->error;
  }
  world_.fail(what + " doesn't settle: " + unrest() + plans);
}

std::string MachineSimulation::unrest() {
  if (!fleet_.leaving().empty()) return fleet_.leaving().front()->name() + " has not left";
  const size_t wanted = fleet_.staying().size() * fleet_.shards_per_machine();
  Shards shards;
  for (SimMachine* const machine : fleet_.staying()) {
    size_t primaries = 0;
    for (SimNode* const process : machine->processes()) {
      if (!process->running()) return process->name() + " is down";
      const Membership& membership = process->membership();
      for (const MemberRecordPtr& member : membership.members()) {
        if (SimNode* const node = world_.find(member->id); node == nullptr || !node->up())
          return process->name() + " knows " + (node != nullptr ? node->name() : "a former id") +
                 (member->entries.empty() ? " as a contact" : "");
      }
      if (membership.members().size() != fleet_.staying().size() + kMachineCopies * wanted)
        return process->name() + " knows " + std::to_string(membership.members().size()) + " nodes";
      if (process == &machine->front()) continue;
      shards[membership.shard()].push_back({process, machine});
      primaries += membership.primary() ? 0 : 1;
    }
    if (primaries != fleet_.shards_per_machine())
      return machine->name() + " has too few or too many primaries";
    if (machine->retired() != 0) return machine->name() + " has retired folders";
    if (!machine->report() || !machine->report()->plan.is_settled())
      return machine->name() + " has a plan";
  }
  for (const auto& [id, members] : shards) {
    if (std::string why = unrest_of(members, wanted); !why.empty()) return why;
  }
  return {};
}

std::string MachineSimulation::unrest_of(const std::vector<Placed>& members, size_t shards) {
  const std::string shard = "the shard of " + members.front().node->name();
  std::set<const SimMachine*> machines;
  std::set<std::string> zones;
  std::set<std::string> all_zones;
  for (const SimMachine* const machine : fleet_.staying()) all_zones.insert(machine->zone());
  for (const auto& [node, machine] : members) {
    machines.insert(machine);
    zones.insert(machine->zone());
    const Membership& membership = node->membership();
    if (!node->is_member()) return node->name() + " doesn't count in its shard";
    if (!node->is_level_with(*members.front().node) ||
        node->keyspace().key_count(0) != members.front().node->keyspace().key_count(0))
      return shard + " has unequal members";
    const double share = static_cast<double>(kSlotCount) / static_cast<double>(shards);
    if (!membership.primary() &&
        std::abs(membership.epochs().slots.count() - share) > 0.02 * share + 1)
      return shard + " has not its share of the slots";
  }
  if (members.size() != kMachineCopies || machines.size() != kMachineCopies)
    return shard + " is not on three machines";
  return zones.size() == all_zones.size() ? "" : shard + " is not in all zones";
}

}  // namespace syntropy::testing
