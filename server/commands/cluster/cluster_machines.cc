// CLUSTER: the subcommands about machines. CLUSTER MACHINES answers in the form of INFO:
//
//   machines:3
//   machine0:id=...,address=host:port,zone=...,state=up,members=3,primaries=1,slots=5461,bytes=...,disk_percent=12
//   step:...            what runs now, with `step_rows`, `step_seconds` since it advanced, and `step_error`
//   next0:...           the steps to come; `more_steps:1` if there are further ones
//   obstacle:...        why the planner waits, now or after these steps
#include <fmt/format.h>

#include <string>

#include "membership/machines/forecast.h"
#include "server/cluster/machines/front_agent.h"
#include "server/commands/cluster/cluster_commands.h"
#include "server/config/load.h"
#include "server/services/health/health_board.h"

namespace syntropy {
namespace {

constexpr size_t kListedSteps = 100;
constexpr size_t kMaxRemovalSteps = 5000;

// Null after replying with an error. A node knows nothing of earlier silences.
std::shared_ptr<const MachineReport> machine_report_of(Call& call) {
  if (auto report = call.server.health->machines().report()) return report;
  auto report = call.server.cluster->call([](Cluster& on_loop) {
    return std::make_shared<const MachineReport>(
        report_machines(LayoutWatch().view(on_loop.membership(), on_loop.now()), on_loop.now()));
  });
  if (!report->layout.machines.empty()) return report;
  call.reply.error("ERR this cluster has no machines: its nodes were placed by hand");
  return nullptr;
}

// By its id, a beginning of that, its address or its host. Unset after replying with an error.
std::optional<size_t> machine_argument(Call& call, const MachineLayout& layout,
                                       std::string_view name) {
  std::optional<size_t> found;
  for (size_t i = 0; i < layout.machines.size(); ++i) {
    const MachineLayout::Machine& machine = layout.machines[i];
    const bool is_id = name.size() >= 4 && machine.id.hex().starts_with(name);
    if (!is_id && name != machine.address && name != host_of_address(machine.address)) continue;
    if (found)
      return refuse(call, fmt::format("ERR several machines are '{}': give the id", shown(name)));
    found = i;
  }
  return found ? found : refuse(call, fmt::format("ERR there is no machine '{}'", shown(name)));
}

MachineLayout without_machine(MachineLayout layout, size_t index) {
  MachineLayout::Machine& machine = layout.machines[index];
  machine.is_leaving = true;
  if (!machine.silent_since) return layout;
  machine.state = MachineLayout::State::kLost;
  for (MachineLayout::Shard& shard : layout.shards) {
    for (MachineLayout::Node& node : shard.members)
      node.state = node.machine == index ? machine.state : node.state;
  }
  return layout;
}

// Empty: the machine can be removed.
std::string removal_refusal(const MachineLayout& layout, size_t index) {
  const MachineLayout next = without_machine(layout, index);
  const auto stays = [](const MachineLayout::Machine& machine) {
    return !machine.is_leaving && machine.state != MachineLayout::State::kLost;
  };
  if (std::ranges::count_if(next.machines, stays) < int64_t{kMachineCopies})
    return "ERR fewer than three machines would be left: start another one first";
  const PlacementForecast forecast = forecast_placement(next, kMaxRemovalSteps);
  if (forecast.obstacle != PlacementPlan::Obstacle::kNoRoom ||
      forecast.end.find_machine(next.machines[index].id) == nullptr)
    return {};
  return "ERR the data of that machine fits nowhere, because " +
         describe_obstacle(forecast.obstacle, next);
}

std::string_view machine_state(const MachineLayout::Machine& machine) {
  if (machine.state == MachineLayout::State::kLost) return "lost";
  if (machine.silent_since) return "silent";
  if (machine.is_leaving) return "leaving";
  return machine.state == MachineLayout::State::kUp ? "up" : "restarting";
}

std::string machine_lines(const MachineLayout& layout) {
  const std::vector<size_t> members = layout.count_members();
  const std::vector<size_t> primaries = layout.count_primaries();
  std::vector<uint64_t> slots(members.size());
  std::vector<uint64_t> bytes(members.size());
  for (const MachineLayout::Shard& shard : layout.shards) {
    slots[shard.primary().machine] += shard.slots.count();
    for (const MachineLayout::Node& node : shard.members)
      bytes[node.machine] += node.fact.store_bytes;
  }
  std::string text = fmt::format("machines:{}\r\n", members.size());
  for (size_t i = 0; i < members.size(); ++i) {
    const MachineLayout::Machine& machine = layout.machines[i];
    text += fmt::format(
        "machine{}:id={},address={},zone={},state={},members={},primaries={},slots={},bytes={},"
        "disk_percent={}\r\n",
        i, machine.id.hex(), machine.address, machine.zone, machine_state(machine), members[i],
        primaries[i], slots[i], bytes[i],
        machine.used_bytes / std::max<uint64_t>(1, machine.disk_bytes / 100));
  }
  return text + fmt::format("paused:{}\r\n", layout.paused_by ? 1 : 0);
}

// `layout` is that of the report, or what it would be without a machine.
std::string step_lines(const MachineReport& report, const MachineLayout& layout) {
  std::string text;
  const std::string step = describe_step(report.plan.step, report.layout);
  if (report.plan.step) {
    text = fmt::format("step:{}\r\nstep_rows:{}\r\nstep_seconds:{}\r\nstep_error:{}\r\n", step,
                       report.rows, report.stalled_ms / 1000, report.error);
  }
  PlacementForecast forecast = forecast_placement(layout, kListedSteps);
  if (!forecast.steps.empty() && forecast.steps.front() == step)
    forecast.steps.erase(forecast.steps.begin());
  for (size_t i = 0; i < forecast.steps.size(); ++i)
    text += fmt::format("next{}:{}\r\n", i, forecast.steps[i]);
  const bool waits_now =
      report.plan.obstacle != PlacementPlan::Obstacle::kNone && layout == report.layout;
  return text + fmt::format("more_steps:{}\r\nobstacle:{}\r\n", forecast.has_more ? 1 : 0,
                            waits_now ? describe_obstacle(report.plan.obstacle, report.layout)
                                      : describe_obstacle(forecast.obstacle, forecast.end));
}

}  // namespace

void cluster_machines_command(Call& call) {
  const bool is_without = call.argc() == 4 && equals_ignoring_case(call.args[2], "without");
  if (call.argc() != 2 && !is_without) return reply_syntax_error(call);
  const std::shared_ptr<const MachineReport> report = machine_report_of(call);
  if (!report) return;
  MachineLayout layout = report->layout;
  std::string text = machine_lines(layout);
  if (is_without) {
    const std::optional<size_t> index = machine_argument(call, layout, call.args[3]);
    if (!index) return;
    if (const std::string refusal = removal_refusal(layout, *index); !refusal.empty())
      return call.reply.error(refusal);
    layout = without_machine(std::move(layout), *index);
    text += fmt::format("without:{}\r\n", *index);
  }
  call.reply.bulk(text + step_lines(*report, layout));
}

void cluster_removemachine_command(Call& call) {
  const bool cancels = call.argc() == 4 && equals_ignoring_case(call.args[3], "cancel");
  if (call.argc() != 3 && !cancels) return reply_syntax_error(call);
  const std::shared_ptr<const MachineReport> report = call.server.health->machines().report();
  if (!report) return call.reply.error("ERR send this to the front of a machine");
  const std::optional<size_t> index = machine_argument(call, report->layout, call.args[2]);
  if (!index) return;
  if (const std::string refusal = cancels ? "" : removal_refusal(report->layout, *index);
      !refusal.empty())
    return call.reply.error(refusal);
  change_membership(call, [&](Membership& membership, TimeMs now) {
    return error_text(
        set_machine_leaving(membership, report->layout.machines[*index].id, !cancels, now));
  });
}

}  // namespace syntropy
