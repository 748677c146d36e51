// `syntropy cluster`: makes a cluster of nodes, and changes who is in it and who owns what.
#include <algorithm>
#include <chrono>
#include <cstdio>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <thread>

#include "server/admin/recovery.h"
#include "server/admin/step_runner.h"
#include "storage/base/shell_quote.h"
#include "tools/cli/cluster_client.h"
#include "tools/cli/commands.h"
#include "tools/cli/compare/endpoint.h"
#include "tools/cli/guards/confirmation.h"
#include "tools/cli/machines.h"
#include "tools/cli/progress.h"

namespace syntropy {
namespace {

using SteadyClock = std::chrono::steady_clock;

constexpr std::chrono::seconds kSettleTimeout{15};
constexpr size_t kStepsInStatus = 5;

struct ClusterOptions {
  NodeAddress entry;  // any node of the cluster
  bool yes = false;
  std::vector<std::string> nodes;
  size_t replicas = 0;
  std::string target;
  std::string lost;
  std::vector<std::string> weights;
  double threshold = 2;
  SlotLoad by = SlotLoad::kCount;
  bool force = false;
  bool takeover = false;
};

// --- telling -------------------------------------------------------------------------------------

std::string slots_text(const SlotRanges& slots) {
  std::string text = slots.text();
  std::replace(text.begin(), text.end(), ' ', ',');
  return text;
}

// Empty: the primary's shard has no hosted witness, or the primary can't be asked.
std::string witness_of(ClusterClient& cluster, const ClusterMember& primary) {
  if (!can_be_asked(primary)) return {};
  return field_text(parse_info(reply_text(cluster.ask(primary, {"INFO", "replication"}))), "shard_witness");
}

void print_members(ClusterClient& cluster, const std::vector<ClusterMember>& members) {
  const auto address = [](const ClusterMember& member) {
    return member.has_address() ? member.address() : "no address";
  };
  const auto state = [](const ClusterMember& member) {
    return member.handshake ? ", not met yet" : member.failed ? ", DOWN" : "";
  };
  uint32_t covered = 0;
  for (const ClusterMember& member : members) {
    if (!member.primary.empty()) continue;
    covered += member.slots.count();
    const bool waits = waits_for_place(cluster, member);
    std::printf("%s  %s  %u slots%s\n", member.id.substr(0, 8).c_str(), address(member).c_str(),
                member.slots.count(), waits ? ", waits for a place" : state(member));
    if (!member.slots.empty()) std::printf("    slots %s\n", slots_text(member.slots).c_str());
    for (const ClusterMember& replica : members) {
      if (replica.primary != member.id) continue;
      std::printf("    replica %s  %s%s\n", replica.id.substr(0, 8).c_str(),
                  address(replica).c_str(), state(replica));
    }
    if (std::ranges::count(members, member.id, &ClusterMember::primary) != 1) continue;
    if (const std::string host = witness_of(cluster, member); !host.empty())
      std::printf("    witness at %s\n", host.c_str());
  }
  std::printf("%u of %u slots have an owner\n", covered, unsigned{kSlotCount});
}

/// Ok: go on. Asks whoever sits at the terminal.
Status confirmed(const ClusterOptions& options) {
  if (options.yes) return {};
  if (!is_interactive()) {
    return Status::invalid_argument("confirmation is required: without a terminal, pass --yes");
  }
  return confirm("Do it?");
}

// Prints those that need attention, and the advice to add a witness. False if none needs attention.
bool print_problems(const std::vector<HealthProblem>& problems) {
  std::set<std::string> printed;  // several nodes may say the same of a seed
  for (const HealthProblem& problem : problems) {
    if (problem.kind == "no-witness") std::printf("ADVICE  %s\n", problem.text().c_str());
    if (!needs_attention(problem) || !printed.insert(problem.text()).second) continue;
    std::printf("%s  %s\n", problem.level == Severity::kCritical ? "PROBLEM" : "WARNING",
                problem.text().c_str());
  }
  return std::ranges::any_of(problems, needs_attention);
}

void print_moves(const OperationSteps& steps) {
  for (const OperationStep& step : steps) {
    if (step.kind != OperationStep::Kind::kMove) continue;
    std::printf("move %u slots (%s) from %s to %s\n", step.slots.count(),
                slots_text(step.slots).c_str(), step.node.address().c_str(),
                step.peer.address().c_str());
  }
}

// `state` as for StepPause.
void show_step(const OperationStep& step, const Status& state, Progress& progress) {
  const bool advances = state.is(StatusCode::kIncomplete);
  if (step.kind == OperationStep::Kind::kMove) {
    progress.show("slots " + slots_text(step.slots), 0, 0, state.message());
  } else if (step.kind != OperationStep::Kind::kAwaitCopy) {
    progress.show("waiting until " + step.awaited, 0, 0);
  } else if (advances) {
    progress.show(step.node.address() + " copies " + step.peer.address(), 0, 0, state.message());
  }
}

std::string failure_text(const OperationStep& step, const StepOutcome& outcome) {
  const std::string reason(outcome.reason.message());
  const std::string timeout = std::to_string(kStepTimeoutS) + " s";
  if (step.kind == OperationStep::Kind::kMove) {
    const bool has_ended = outcome.end == StepOutcome::End::kMoveFailed ||
                           outcome.end == StepOutcome::End::kMoveCanceled;
    return (has_ended ? "slots " + slots_text(step.slots) + " stay: " : "") + reason +
           ". Completed moves are kept: run the command again to continue";
  }
  if (step.kind == OperationStep::Kind::kAwaitCopy) {
    return "the copy has not advanced for " + timeout + ". " + reason +
           " The node stays a replica and goes on trying: watch it with 'syntropy cluster status'";
  }
  if (!outcome.reason.is(StatusCode::kNotFound)) return reason;
  return "timed out after " + timeout + " while waiting until " + step.awaited;
}

// --- carrying out --------------------------------------------------------------------------------

Status run_steps(ClusterClient& cluster, const OperationSteps& steps) {
  const auto moves = std::ranges::count(steps, OperationStep::Kind::kMove, &OperationStep::kind);
  size_t moved = 0;
  for (const OperationStep& step : steps) {
    const SteadyClock::time_point began = SteadyClock::now();
    Progress progress;
    const StepOutcome outcome = run_step(step, cluster, SystemClock(), [&](const Status& state) {
      show_step(step, state, progress);
      std::this_thread::sleep_for(kStepPoll);
      return true;
    });
    progress.clear();
    if (outcome.end != StepOutcome::End::kDone)
      return Status::unavailable(failure_text(step, outcome));
    if (step.kind == OperationStep::Kind::kNote) std::puts(step.text.c_str());
    if (step.kind != OperationStep::Kind::kMove) continue;
    const std::chrono::duration<double> took = SteadyClock::now() - began;
    std::printf("%zu of %td: %u slots moved in %.1f s\n", ++moved, moves, step.slots.count(),
                took.count());
    std::fflush(stdout);
  }
  return {};
}

std::set<std::string> roles_and_slots(const ClusterMembers& members) {
  std::set<std::string> lines;
  for (const ClusterMember& member : members)
    lines.insert(member.id + " " + member.primary + " " + member.slots.text());
  return lines;
}

// Whether all nodes that answer see the same roles and slots, and no replica follows a replica.
bool nodes_agree(ClusterClient& cluster, const ClusterMembers& members) {
  const std::set<std::string> ours = roles_and_slots(members);
  return std::ranges::all_of(members, [&](const ClusterMember& member) {
    if (!can_be_asked(member)) return true;
    const auto primary = find_member(members, member.primary);
    if (primary.ok() && !(*primary)->is_primary()) return false;
    const auto theirs = cluster.members_at(member);
    return !theirs.ok() || roles_and_slots(*theirs) == ours;
  });
}

// A change causes problems for a moment. So this waits up to kSettleTimeout for the nodes to agree,
// and for all problems to end that `may_pass`.
Result<std::vector<HealthProblem>> problems_after_change(
    ClusterClient& cluster, const std::function<bool(const HealthProblem&)>& may_pass) {
  Progress progress;
  const auto give_up = SteadyClock::now() + kSettleTimeout;
  while (true) {
    const auto members = cluster.members();
    if (!members.ok()) return members.status();
    const bool is_agreed = nodes_agree(cluster, *members);
    std::vector<HealthProblem> problems = cluster.problems(*members);
    if ((is_agreed && std::ranges::none_of(problems, may_pass)) || SteadyClock::now() > give_up)
      return problems;
    progress.show("waiting until the cluster has settled", 0, 0);
    std::this_thread::sleep_for(kStepPoll);
  }
}

// The user may take any time to answer, and a plan holds only for the layout that it was made for.
Status check_unchanged(ClusterClient& cluster, const ClusterMembers& planned_for) {
  const auto members = cluster.members();
  if (!members.ok() || layout_of(*members) == layout_of(planned_for)) return members.status();
  return Status::unavailable(
      "the cluster has changed since the plan was made: run the command again");
}

/// Runs the steps if the user confirms them. `planned_for` is empty for a new cluster. `watched` is
/// a node that is in the cluster afterwards.
int carry_out(const ClusterOptions& options, const ClusterMembers& planned_for,
              const ClusterMember& watched, const OperationSteps& steps) {
  if (const Status yes = confirmed(options); !yes.ok()) return report_failure(yes);
  std::fflush(stdout);
  ClusterClient cluster(options.entry);
  if (!planned_for.empty()) cluster.learn_ports();
  if (!options.yes && !planned_for.empty()) {
    if (const Status same = check_unchanged(cluster, planned_for); !same.ok())
      return report_failure(same);
  }
  ClusterClient watcher = cluster.through(watched);
  const auto members = watcher.members();
  if (!members.ok()) return report_failure(members.status());
  const std::vector<HealthProblem> before = watcher.problems(*members);
  if (const Status done = run_steps(cluster, steps); !done.ok()) return report_failure(done);
  const auto after = problems_after_change(watcher, [&before](const HealthProblem& problem) {
    return needs_attention(problem) &&
           std::ranges::none_of(before, [&](const auto& old) { return old.is_same(problem); });
  });
  if (!after.ok()) {
    std::printf("done, but the cluster can't be checked: %s\n",
                std::string(after.status().message()).c_str());
  } else {
    std::puts(print_problems(*after) ? "done, but the cluster has the problems above" : "done");
  }
  return kExitOk;
}

// --- the subcommands -----------------------------------------------------------------------------

int show_cluster(const ClusterOptions& options) {
  ClusterClient cluster(options.entry);
  const auto members = cluster.members();
  if (!members.ok()) return report_failure(members.status());
  const std::vector<HealthProblem> problems = cluster.problems(*members);
  const MachineView machines = cluster.machines_at(ClusterClient::entry());
  ClusterMembers nodes = *members;
  std::erase_if(nodes,
                [&](const ClusterMember& node) { return machines.find(node.id) != nullptr; });
  print_members(cluster, nodes);
  if (!machines.machines.empty())
    std::printf("%s%s", machine_table_text(machines).c_str(),
                placement_text(machines, kStepsInStatus).c_str());
  const Result<bool> serves = cluster.is_serving(ClusterClient::entry());
  if (!serves.ok()) return report_failure(serves.status());
  // The other shards serve without a shard that is lost, but its slots are not served.
  uint32_t served = 0;
  for (const ClusterMember& member : *members) served += member.failed ? 0 : member.slots.count();
  const bool ok = *serves && served != 0;
  const bool down = std::any_of(members->begin(), members->end(),
                                [](const ClusterMember& member) { return member.failed; });
  const bool has_problems = print_problems(problems);
  const bool refuses = std::ranges::any_of(problems, [&](const HealthProblem& problem) {
    const auto node = find_member(*members, problem.node);
    return refuses_writes(problem) ||
           (problem.kind == "disk-full" && node.ok() && (*node)->is_primary());
  });
  std::printf("the cluster is %s\n", !ok            ? "NOT SERVING"
                                     : served < kSlotCount ? "NOT SERVING some slots"
                                     : refuses      ? "REFUSING WRITES"
                                     : down         ? "serving, with nodes down"
                                     : has_problems ? "serving, with problems"
                                                    : "ok");
  return ok && served == kSlotCount && !down && !has_problems ? kExitOk : kExitUnhealthy;
}

Result<ClusterMember> node_at(const std::string& text) {
  const Result<Endpoint> endpoint = parse_endpoint(text);
  if (!endpoint.ok() || endpoint->kind != Endpoint::Kind::kNode)
    return Status::invalid_argument("'" + text + "' is not a host:port");
  ClusterMember node;
  node.host = endpoint->address.host;
  node.port = endpoint->address.port;
  return node;
}

int create_cluster(const ClusterOptions& options) {
  ClusterClient cluster(options.entry);
  std::map<std::string, ClusterMember> addresses;
  for (const std::string& address : options.nodes) {
    const Result<ClusterMember> node = node_at(address);
    if (!node.ok()) return report_failure(node.status());
    addresses[address] = *node;
  }
  const auto nodes = find_founders(cluster, addresses);
  if (!nodes.ok()) return report_failure(nodes.status());
  std::map<std::string, std::string> zones;
  for (const auto& [address, node] : *nodes) zones[address] = zone_of(cluster, node);
  const auto plan = plan_cluster(options.nodes, options.replicas, zones);
  const Result<OperationSteps> steps =
      plan.ok() ? create_operation(cluster, *plan, *nodes) : plan.status();
  if (!steps.ok()) return report_failure(steps.status());
  if (steps->empty()) {
    std::puts("these nodes are that cluster already: nothing was changed");
    return kExitOk;
  }
  for (const PlannedCluster::Primary& primary : plan->primaries) {
    std::printf("%s  slots %s\n", primary.address.c_str(), slots_text(primary.slots).c_str());
    for (const std::string& replica : primary.replicas) {
      std::printf("    replica %s\n", replica.c_str());
    }
  }
  return carry_out(options, {}, nodes->at(options.nodes.front()), *steps);
}

int replace_shard(const ClusterOptions& options, const ClusterMembers& members,
                  const ClusterMember& added) {
  ClusterClient cluster(options.entry);
  const Result<LostShard> lost = find_lost_shard(cluster, members, options.lost);
  Result<OperationSteps> steps =
      lost.ok() ? replace_operation(members, added, *lost) : lost.status();
  if (!steps.ok()) return report_failure(steps.status());
  const std::string slots = slots_text(lost->slots);
  std::printf("add %s as the empty primary of slots %s\n", added.address().c_str(), slots.c_str());
  for (const ClusterMember& node : lost->nodes)
    std::printf("remove node %s, and give up its data\n", node.id.substr(0, 8).c_str());
  std::puts("stop the archiver first, or its newest backup will have these slots empty");
  steps->push_back({.kind = OperationStep::Kind::kNote,
                    .text = "next: syntropy restore FOLDER -h " + shell_quote(added.host) +
                            " -p " + std::to_string(added.port) + " --slots " + slots +
                            " --missing"});
  return carry_out(options, members, ClusterClient::entry(), *steps);
}

// The nodes of a cluster must agree on these options.
void print_other_settings(ClusterClient& cluster, const ClusterMember& added) {
  for (const char* const option :
       {"cluster-node-timeout", "cluster-databases"}) {
    const std::string theirs = option_of(cluster, added, option);
    const std::string ours = option_of(cluster, ClusterClient::entry(), option);
    if (theirs.empty() || ours.empty() || theirs == ours) continue;
    std::printf("WARNING  %s has '%s %s', and the cluster has %s. Give all nodes the same options.\n",
                added.address().c_str(), option, theirs.c_str(), ours.c_str());
  }
}

int add_to_cluster(const ClusterOptions& options) {
  ClusterClient cluster(options.entry);
  const auto members = cluster.members();
  if (!members.ok()) return report_failure(members.status());
  Result<ClusterMember> added = node_at(options.nodes.front());
  if (added.ok()) added = find_empty_node(cluster, *members, added->host, added->port);
  if (!added.ok()) return report_failure(added.status());
  print_other_settings(cluster, *added);
  if (!options.lost.empty()) return replace_shard(options, *members, *added);
  const ClusterMember* primary = nullptr;
  if (!options.target.empty()) {
    const auto found = options.target == "auto" ? neediest_primary(cluster, *members, *added)
                                                : find_member(*members, options.target);
    if (!found.ok()) return report_failure(found.status());
    primary = *found;
    if (!primary->is_primary() || primary->failed) {
      return report_failure(Status::invalid_argument(
          options.target + (primary->failed ? " is down, so it can't be copied. If its whole shard "
                                              "is lost, use --in-place-of"
                                            : " is not a primary")));
    }
  }
  const Result<OperationSteps> steps = add_operation(cluster, *members, *added, primary);
  if (!steps.ok()) return report_failure(steps.status());
  if (const auto present = find_member(*members, added->primary); present.ok()) {
    primary = *present;
    std::printf("%s has found its place by its seeds\n", added->address().c_str());
  }
  std::printf("add %s as %s\n", added->address().c_str(),
              primary == nullptr ? "a primary without slots ('syntropy cluster rebalance' gives it "
                                   "its share)"
                                 : ("a replica of " + primary->address()).c_str());
  return carry_out(options, *members, ClusterClient::entry(), *steps);
}

int show_plan(const ClusterOptions& options) {
  ClusterClient cluster(options.entry);
  const Result<MachineView> plan = ask_placement(cluster, options.target);
  if (!plan.ok()) return report_failure(plan.status());
  std::printf("%s%s", machine_table_text(*plan).c_str(), placement_text(*plan, SIZE_MAX).c_str());
  return kExitOk;
}

int empty_machine(const ClusterOptions& options, const ClusterMembers& members) {
  ClusterClient cluster(options.entry);
  const Result<MachineView> plan = ask_placement(cluster, options.nodes.front());
  if (!plan.ok()) return report_failure(plan.status());
  const std::string address = field_text(plan->without, "address");
  const std::string state = field_text(plan->without, "state");
  std::printf(
      "%sremove the machine %s%s\n", placement_text(*plan, SIZE_MAX).c_str(), address.c_str(),
      state == "silent" || state == "lost" ? ", and give up the writes that only it has" : "");
  if (const Status yes = confirmed(options); !yes.ok()) return report_failure(yes);
  std::fflush(stdout);
  cluster.learn_ports();
  if (const Status removed = remove_machine(cluster, members, *plan); !removed.ok())
    return report_failure(removed);
  std::printf(
      "%s has left the cluster, and may be switched off. If it is a seed, take it out of 'seeds'\n",
      address.c_str());
  return kExitOk;
}

int remove_from_cluster(const ClusterOptions& options) {
  ClusterClient cluster(options.entry);
  const auto members = cluster.members();
  if (!members.ok()) return report_failure(members.status());
  const auto found = find_member(*members, options.nodes.front());
  const MachineView machines = cluster.machines_at(ClusterClient::entry());
  if (!machines.machines.empty() && (!found.ok() || machines.find((*found)->id) != nullptr))
    return empty_machine(options, *members);
  if (!found.ok()) return report_failure(found.status());
  const ClusterMember& leaving = **found;
  const ClusterMembers placed = placed_members(cluster, *members);
  const Result<OperationSteps> steps = remove_operation(placed, leaving);
  if (!steps.ok()) return report_failure(steps.status());
  print_moves(*steps);
  std::printf("remove %s\n",
              (leaving.has_address() ? leaving.address() : "node " + leaving.id).c_str());
  return carry_out(options, *members, *other_primary(placed, leaving), *steps);
}

Result<std::map<std::string, double>> read_weights(const std::vector<ClusterMember>& members,
                                                   const std::vector<std::string>& texts) {
  std::map<std::string, double> weights;
  for (const std::string& text : texts) {
    const size_t equals = text.rfind('=');
    char* rest = nullptr;
    const double weight =
        equals == std::string::npos ? -1 : std::strtod(text.c_str() + equals + 1, &rest);
    if (weight < 0 || rest == text.c_str() + equals + 1 || *rest != '\0') {
      return Status::invalid_argument("'" + text +
                                      "' is not NODE=WEIGHT with a weight of 0 or more");
    }
    const auto member = find_member(members, text.substr(0, equals));
    if (!member.ok()) return member.status();
    weights[(*member)->id] = weight;
  }
  return weights;
}

int rebalance(const ClusterOptions& options) {
  ClusterClient cluster(options.entry);
  const auto members = cluster.members();
  if (!members.ok()) return report_failure(members.status());
  const auto weights = read_weights(*members, options.weights);
  if (!weights.ok()) return report_failure(weights.status());
  const Result<OperationSteps> steps =
      rebalance_operation(cluster, *members, options.by, *weights, options.threshold);
  if (!steps.ok()) return report_failure(steps.status());
  for (const ClusterMember& member : *members) {
    if (!waits_for_place(cluster, member)) continue;
    std::printf("%s gets no slots: it waits for its replicas\n", member.address().c_str());
  }
  if (steps->empty()) {
    std::puts("every primary has its share already");
    return kExitOk;
  }
  print_moves(*steps);
  return carry_out(options, *members, ClusterClient::entry(), *steps);
}

int fail_over(const ClusterOptions& options) {
  ClusterClient cluster(options.entry);
  const auto members = cluster.members();
  if (!members.ok()) return report_failure(members.status());
  const auto replica = find_member(*members, options.nodes.front());
  if (!replica.ok()) return report_failure(replica.status());
  if ((*replica)->primary.empty()) {
    return report_failure(Status::invalid_argument((*replica)->address() +
                                                   " is a primary: name the replica to promote"));
  }
  const auto primary = find_member(*members, (*replica)->primary);
  std::printf("promote %s to replace its primary%s\n", (*replica)->address().c_str(),
              primary.ok() ? (", " + (*primary)->address()).c_str() : "");
  const char* const how = options.takeover ? "takeover" : options.force ? "force" : "safe";
  return carry_out(options, *members, **replica, failover_operation(*members, **replica, how));
}

// The user may take any time to answer, and a lost member may have returned meanwhile.
Status check_still_lost(ClusterClient& cluster, const OperationSteps& planned) {
  const auto members = cluster.members();
  const auto shards = members.ok() ? find_recoverable_shards(cluster, *members) : members.status();
  if (!shards.ok()) return shards.status();
  const auto is_same = [](const OperationStep& a, const OperationStep& b) {
    return a.node.id == b.node.id && a.words == b.words;
  };
  if (std::ranges::equal(recover_operation(*shards), planned, is_same)) return {};
  return Status::unavailable(
      "the cluster has changed since the plan was made: run the command again");
}

int recover_majority(const ClusterOptions& options) {
  ClusterClient cluster(options.entry);
  const auto members = cluster.members();
  const auto shards = members.ok() ? find_recoverable_shards(cluster, *members) : members.status();
  if (!shards.ok()) return report_failure(shards.status());
  for (const LostMajority& shard : *shards) {
    for (const std::string& line : describe_recovery(shard)) std::puts(line.c_str());
  }
  if (const Status yes = confirmed(options); !yes.ok()) return report_failure(yes);
  std::fflush(stdout);
  const OperationSteps steps = recover_operation(*shards);
  Status done = options.yes ? Status() : check_still_lost(cluster, steps);
  if (done.ok()) done = run_steps(cluster, steps);
  if (!done.ok()) return report_failure(done);
  ClusterClient watcher = cluster.through(steps.front().node);
  const auto after = problems_after_change(watcher, [](const HealthProblem& problem) {
    return problem.level == Severity::kCritical;
  });
  const bool has_problems = after.ok() && print_problems(*after);
  for (const LostMajority& shard : *shards) {
    for (const std::string& line : work_after_recovery(cluster, shard)) std::puts(line.c_str());
  }
  std::puts(has_problems ? "done, but the cluster has the problems above" : "done");
  return kExitOk;
}

void add_join_options(CLI::App* command, ClusterOptions* options) {
  command->add_option("node", options->nodes, "host:port of the node")->required()->expected(1);
  command->add_option("--replica-of", options->target,
                      "Primary to replicate, or 'auto' to choose one by zone and host; by default "
                      "the node is a primary without slots");
  command
      ->add_option("--in-place-of", options->lost,
                   "A node of a shard that is lost: take its slots, empty, and remove its nodes")
      ->excludes("--replica-of");
}

void add_load_option(CLI::App& command, SlotLoad* by) {
  const std::map<std::string, SlotLoad> loads = {{"slots", SlotLoad::kCount},
                                                 {"keys", SlotLoad::kKeys},
                                                 {"bytes", SlotLoad::kBytes},
                                                 {"traffic", SlotLoad::kTraffic}};
  command
      .add_option("--by", *by,
                  "What to balance: the number of slots (the default), their keys, their bytes on "
                  "disk, or their traffic in the last minutes (needs cluster-slot-stats-enabled)")
      ->transform(CLI::CheckedTransformer(loads).description("slots|keys|bytes|traffic"));
}

void add_rebalance_options(CLI::App* command, ClusterOptions* options) {
  add_load_option(*command, &options->by);
  command->add_option("--weight", options->weights,
                      "NODE=WEIGHT: relative share of a node (default 1); 0 removes all its slots");
  command
      ->add_option("--threshold", options->threshold,
                   "Do nothing if every primary is within this percentage of its share")
      ->capture_default_str()
      ->check(CLI::Range(0.0, 100.0));
}

}  // namespace

void add_cluster_command(CLI::App& app, int* exit_code) {
  CLI::App* const cluster =
      app.add_subcommand("cluster", "Create a cluster, and manage its nodes and slots");
  cluster->require_subcommand(1);
  cluster->footer(
      "Changes print a plan and ask for confirmation, unless --yes is given. -h and -p name any "
      "node\n"
      "of the cluster; a node is named by its id, an id prefix, or its host:port.\n"
      "Examples:\n"
      "  syntropy cluster create a:7379 b:7379 c:7379 d:7379 e:7379 f:7379 --replicas 1\n"
      "  syntropy cluster status\n"
      "  syntropy cluster add g:7379 && syntropy cluster rebalance\n"
      "  syntropy cluster remove g:7379");
  const auto declare = [&](const char* name, const char* summary, auto run, bool changes = true) {
    const auto options = std::make_shared<ClusterOptions>();
    CLI::App* const command = cluster->add_subcommand(name, summary);
    add_address_options(*command, &options->entry);
    if (changes) command->add_flag("-y,--yes", options->yes, "Don't ask");
    command->callback([options, run, exit_code] { *exit_code = run(*options); });
    return std::pair(command, options);
  };
  declare("status", "Show the nodes, their slots and their problems", show_cluster,
          /*changes=*/false)
      .first->footer("Exit code: 0 ok, 1 a node has a problem or a warning, 2 unreachable.");
  {
    auto [command, options] =
        declare("plan", "Show the machines, and the steps of their planner", show_plan,
                /*changes=*/false);
    command->add_option("--without", options->target,
                        "Show the steps that would remove this machine");
  }
  {
    auto [command, options] =
        declare("create", "Create a cluster from empty nodes", create_cluster);
    command->add_option("nodes", options->nodes, "host:port of each node, primaries first")
        ->required();
    command->add_option("--replicas", options->replicas, "Replicas for each primary")
        ->capture_default_str();
  }
  {
    auto [command, options] = declare("add", "Add an empty node to the cluster", add_to_cluster);
    add_join_options(command, options.get());
  }
  {
    auto [command, options] =
        declare("remove", "Empty a machine or a node, and remove it", remove_from_cluster);
    command->add_option("node", options->nodes, "The machine or the node")->required()->expected(1);
  }
  {
    auto [command, options] =
        declare("rebalance", "Give every primary its share of the slots", rebalance);
    add_rebalance_options(command, options.get());
  }
  {
    auto [command, options] = declare("failover", "Promote a replica to primary", fail_over);
    command->add_option("replica", options->nodes, "The replica")->required()->expected(1);
    command->add_flag("--force", options->force, "Do not wait for the primary; use if it is down");
    command->add_flag("--takeover", options->takeover,
                      "Also skip the election; use if most primaries are down");
  }
  declare("recover", "Go on with the survivors after a majority is lost for good", recover_majority)
      .first->footer(
          "In each such shard, the most complete survivor becomes the primary, and the lost\n"
          "members are forgotten. Writes that only other survivors have are set aside, and those that\n"
          "no survivor has are lost. Refused if a majority is sound.");
}

}  // namespace syntropy
