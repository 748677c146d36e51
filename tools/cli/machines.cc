#include "tools/cli/machines.h"

#include <fmt/format.h>

#include <algorithm>
#include <thread>

#include "server/admin/step_runner.h"
#include "server/system/figure_text.h"
#include "server/system/steady_time.h"
#include "tools/cli/progress.h"

namespace syntropy {
namespace {

constexpr std::chrono::milliseconds kRemovalPoll{500};

std::string running_step(const MachineView& view) {
  return view.progress.empty() ? view.step : fmt::format("{} ({})", view.step, view.progress);
}

// Waits for as long as the steps advance.
Status await_removal(ClusterClient& cluster, const std::vector<ClusterMember>& fronts,
                     const std::string& id) {
  Progress progress;
  std::string state;
  uint64_t advanced_ms = steady_ms();
  for (size_t turn = 0;; std::this_thread::sleep_for(kRemovalPoll)) {
    const MachineView view = cluster.machines_at(fronts[turn % fronts.size()]);
    if (view.machines.empty()) ++turn;
    if (!view.machines.empty() && view.find(id) == nullptr) return {};
    const bool is_stalled =
        view.step.empty() || view.stalled_s >= static_cast<int64_t>(kStepTimeoutS);
    if (!is_stalled) advanced_ms = steady_ms();
    state = view.step.empty() ? "waiting, because " + view.obstacle : running_step(view);
    if (view.step.empty() && view.obstacle.empty()) state = "waiting for the machines";
    if (steady_ms() - advanced_ms > kStepTimeoutS * 1000) break;
    progress.show(state, 0, 0);
  }
  return Status::unavailable(
      fmt::format("the machine is not empty yet, so leave it on. The last state: {}. The removal "
                  "goes on by itself: "
                  "watch it with 'syntropy cluster status'",
                  state));
}

}  // namespace

std::string machine_table_text(const MachineView& view) {
  size_t width = 0;
  for (const InfoFields& machine : view.machines)
    width = std::max(width, field_text(machine, "address").size());
  std::string text;
  for (const InfoFields& machine : view.machines) {
    const std::string zone = field_text(machine, "zone");
    text += fmt::format("machine {:{}}  {}{}, primaries: {}, copies: {}, {}, disk {}% full\n",
                        field_text(machine, "address"), width, field_text(machine, "state"),
                        zone.empty() ? "" : ", zone " + zone, field_number(machine, "primaries"),
                        field_number(machine, "members"),
                        bytes_text(static_cast<uint64_t>(field_number(machine, "bytes"))),
                        field_number(machine, "disk_percent"));
  }
  return text;
}

std::string placement_text(const MachineView& view, size_t max_steps) {
  std::string text = view.step.empty() ? "" : fmt::format("now:  {}\n", running_step(view));
  const size_t shown = std::min(max_steps, view.next_steps.size());
  for (size_t i = 0; i < shown; ++i) text += fmt::format("then: {}\n", view.next_steps[i]);
  if (shown < view.next_steps.size() || view.has_more_steps) text += "then: more steps\n";
  if (!view.obstacle.empty()) text += fmt::format("the planner waits, because {}\n", view.obstacle);
  return text.empty() ? "all shards are in their places\n" : text;
}

Result<MachineView> ask_placement(ClusterClient& cluster, const std::string& without) {
  RespCommand command = {"CLUSTER", "MACHINES"};
  if (!without.empty()) command.insert(command.end(), {"WITHOUT", without});
  const Result<std::string> text = cluster.ask_text(ClusterClient::entry(), command);
  if (!text.ok()) return text.status();
  return MachineView::read(*text);
}

Status remove_machine(ClusterClient& cluster, const std::vector<ClusterMember>& members,
                      const MachineView& plan) {
  const std::string id = field_text(plan.without, "id");
  std::vector<ClusterMember> others;
  const ClusterMember* told = nullptr;
  for (const ClusterMember& member : members) {
    if (member.failed || plan.find(member.id) == nullptr) continue;
    if (member.id != id) others.push_back(member);
    // A machine that knows of its removal doesn't join again.
    if (member.id == id || told == nullptr) told = &member;
  }
  if (others.empty()) return Status::unavailable("no other machine is up");
  const Status begun = cluster.ask(*told, {"CLUSTER", "REMOVEMACHINE", id}).status();
  return begun.ok() ? await_removal(cluster, others, id) : begun;
}

}  // namespace syntropy
