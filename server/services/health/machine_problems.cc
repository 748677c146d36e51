#include "server/services/health/machine_problems.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <set>

#include "membership/machines/forecast.h"
#include "storage/base/shell_quote.h"

namespace syntropy {
namespace {

using MachineState = MachineLayout::State;
using PlacementObstacle = PlacementPlan::Obstacle;

constexpr uint64_t kMaxStallMs = 60'000;

std::string fate_of_copies(const MachineReport& report, MachineState state, TimeMs silent_since) {
  const MachineLayout& layout = report.layout;
  if (state == MachineState::kLost) return "Its copies are being made anew";
  if (layout.lost_after_ms == 0) return "Its copies are not replaced now";
  const uint64_t left_ms =
      layout.lost_after_ms - std::min(layout.lost_after_ms, report.at - silent_since);
  return fmt::format("Its copies will be made anew in {} s", (left_ms + 999) / 1000);
}

void add_silent(const MachineReport& report, std::vector<HealthProblem>* found) {
  const MachineLayout& layout = report.layout;
  for (const MachineLayout::Machine& machine : layout.machines) {
    if (!machine.silent_since) continue;
    found->push_back(HealthProblem::of(
        Severity::kWarning, "machine-silent", machine.address,
        fmt::format("The machine {} is silent. {}", machine.address,
                    fate_of_copies(report, machine.state, *machine.silent_since)),
        fmt::format(
            "Start it. If it is gone for good, start another machine, and remove the silent "
            "one: syntropy cluster remove {}",
            shell_quote(machine.address))));
  }
  for (const MachineLayout::Shard& shard : layout.shards) {
    for (const MachineLayout::Node& node : shard.members) {
      const MachineLayout::Machine& machine = layout.machines[node.machine];
      if (!node.silent_since || machine.silent_since) continue;
      found->push_back(HealthProblem::of(
          Severity::kWarning, "machine-silent", node.address,
          fmt::format("The node {} of the machine {} is silent. {}", node.address, machine.address,
                      fate_of_copies(report, node.state, *node.silent_since)),
          "Read the machine's log. The machine starts a node again if it has ended."));
    }
  }
}

// A silent member still has its copy.
void add_missing_copies(const MachineLayout& layout, std::vector<HealthProblem>* found) {
  const auto lacks_copies = [](const MachineLayout::Shard& shard) {
    std::set<size_t> machines = {shard.primary().machine};
    for (const MachineLayout::Node& node : shard.members) {
      if (node.state == MachineState::kSilent ||
          (node.state == MachineState::kUp && node.is_complete()))
        machines.insert(node.machine);
    }
    return !shard.slots.empty() && machines.size() < kMachineCopies;
  };
  const auto lacking = std::ranges::count_if(layout.shards, lacks_copies);
  if (lacking == 0) return;
  found->push_back(HealthProblem::of(
      Severity::kWarning, "too-few-copies", {},
      fmt::format("{} of {} shards have fewer than three complete copies", lacking,
                  layout.shards.size()),
      "Keep three machines or more running, and wait. 'syntropy cluster plan' shows the steps."));
}

void add_shared_hosts(const MachineLayout& layout, std::vector<HealthProblem>* found) {
  std::map<std::string, std::string> by_host;
  for (const MachineLayout::Machine& machine : layout.machines) {
    if (machine.silent_since) continue;
    const auto [first, is_new] = by_host.emplace(host_of_address(machine.address), machine.address);
    if (is_new) continue;
    found->push_back(HealthProblem::of(
        Severity::kWarning, "majority-on-host", {},
        fmt::format("The machines {} and {} are on one host, which may hold a shard's majority",
                    first->second, machine.address),
        "Remove one of the two. For more writers on a host, raise 'machine-shards'."));
  }
}

void add_of_plan(const MachineReport& report, std::vector<HealthProblem>* found) {
  const PlacementPlan& plan = report.plan;
  const std::string obstacle = describe_obstacle(plan.obstacle, report.layout);
  if (plan.obstacle == PlacementObstacle::kPaused ||
      plan.obstacle == PlacementObstacle::kUnmanaged) {
    found->push_back(HealthProblem::of(
        Severity::kNotice, "placement-paused", {}, "The planner waits, because " + obstacle,
        plan.obstacle == PlacementObstacle::kPaused
            ? "Send that machine CONFIG SET machine-placement yes. Until then no lost copy is made "
              "anew."
            : "Restart that node with 'machine yes', or remove it."));
  } else if (plan.obstacle == PlacementObstacle::kNoRoom) {
    found->push_back(
        HealthProblem::of(Severity::kWarning, "no-room", {},
                          "The shards can't be placed as they should, because " + obstacle,
                          "Add a machine, or give the machines more space or ports."));
  } else if (plan.step && report.stalled_ms >= kMaxStallMs) {
    const std::string& reason = obstacle.empty() ? report.error : obstacle;
    found->push_back(HealthProblem::of(
        Severity::kWarning, "step-fails", {},
        fmt::format("This step has not advanced for {} s: {}{}{}", report.stalled_ms / 1000,
                    describe_step(plan.step, report.layout),
                    reason.empty() ? "" : ". The reason: ", reason),
        "Read the log of that machine. The step is tried again by itself."));
  }
}

}  // namespace

std::vector<HealthProblem> machine_problems(const MachineReport& report) {
  std::vector<HealthProblem> found;
  add_silent(report, &found);
  add_missing_copies(report.layout, &found);
  add_shared_hosts(report.layout, &found);
  add_of_plan(report, &found);
  return found;
}

}  // namespace syntropy
