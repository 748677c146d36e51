// `syntropy cluster`: makes a cluster of nodes, and changes who is in it and who owns what.
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <cstdio>
#include <iostream>
#include <map>
#include <memory>
#include <optional>
#include <thread>

#include "server/cluster/cluster_plan.h"
#include "server/protocol/client/node_connection.h"
#include "server/protocol/rdb/rdb_string.h"
#include "tools/cli/cluster_client.h"
#include "tools/cli/cluster_waits.h"
#include "tools/cli/commands.h"
#include "tools/cli/compare/endpoint.h"
#include "tools/cli/lost_shard.h"
#include "tools/cli/progress.h"

namespace syntropy {
namespace {

using SteadyClock = std::chrono::steady_clock;

constexpr std::chrono::milliseconds kPoll{100};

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

void print_members(const std::vector<ClusterMember>& members) {
  const auto state = [](const ClusterMember& member) {
    return member.handshake ? ", not met yet" : member.failed ? ", DOWN" : "";
  };
  uint32_t covered = 0;
  for (const ClusterMember& member : members) {
    if (!member.primary.empty()) continue;
    covered += member.slots.count();
    std::printf("%s  %s  %u slots%s\n", member.id.substr(0, 8).c_str(), member.address().c_str(),
                member.slots.count(), state(member));
    if (!member.slots.empty()) std::printf("    slots %s\n", slots_text(member.slots).c_str());
    for (const ClusterMember& replica : members) {
      if (replica.primary != member.id) continue;
      std::printf("    replica %s  %s%s\n", replica.id.substr(0, 8).c_str(),
                  replica.address().c_str(), state(replica));
    }
  }
  std::printf("%u of %u slots have an owner\n", covered, unsigned{kSlotCount});
}

/// Whether to go on. Asks whoever sits at the terminal.
Result<bool> confirmed(const ClusterOptions& options) {
  if (options.yes) return true;
  if (isatty(STDIN_FILENO) == 0) {
    return Status::invalid_argument("confirmation is required: without a terminal, pass --yes");
  }
  std::printf("Do it? [y/N] ");
  std::fflush(stdout);
  std::string answer;
  std::getline(std::cin, answer);
  return answer == "y" || answer == "Y" || answer == "yes";
}

// Prints those that need attention. False if there is none.
bool print_problems(const std::vector<HealthProblem>& problems) {
  for (const HealthProblem& problem : problems) {
    if (!needs_attention(problem)) continue;
    std::printf("%s  %s\n", problem.level == Severity::kCritical ? "PROBLEM" : "WARNING",
                problem.text().c_str());
  }
  return std::ranges::any_of(problems, needs_attention);
}

/// Makes the change if it is confirmed. `watcher` reaches a node that is in the cluster afterwards.
int carry_out(const ClusterOptions& options, const ClusterClient& watcher,
              const std::function<Status()>& change) {
  const auto yes = confirmed(options);
  if (!yes.ok()) return report_failure(yes.status());
  if (!*yes) {
    std::puts("nothing was changed");
    return kExitOk;
  }
  std::fflush(stdout);
  const auto members = watcher.members();
  if (!members.ok()) return report_failure(members.status());
  const std::vector<HealthProblem> before = watcher.problems(*members);
  if (const Status done = change(); !done.ok()) return report_failure(done);
  const auto after = problems_after_change(watcher, before);
  if (!after.ok()) {
    std::printf("done, but the cluster can't be checked: %s\n",
                std::string(after.status().message()).c_str());
  } else {
    std::puts(print_problems(*after) ? "done, but the cluster has the problems above" : "done");
  }
  return kExitOk;
}

// --- moving slots --------------------------------------------------------------------------------

std::map<std::string, std::string> by_name(const std::vector<std::string>& words) {
  std::map<std::string, std::string> fields;
  for (size_t i = 0; i + 1 < words.size() && fields.count(words[i]) == 0; i += 2) {
    fields[words[i]] = words[i + 1];
  }
  return fields;
}

Status run_move(ClusterClient& cluster, const std::vector<ClusterMember>& members,
                const PlannedMove& move) {
  const Result<const ClusterMember*> from = find_member(members, move.from);
  if (!from.ok()) return from.status();
  Result<NodeConnection> source = NodeConnection::open(cluster.at(**from));
  if (!source.ok()) return source.status();
  const Status begun = source->call(move_command(move)).status();
  if (!begun.ok()) return begun;
  Progress progress;
  while (true) {
    const auto told = source->call({"CLUSTER", "GETSLOTMIGRATIONS"});
    if (!told.ok()) return told.status();
    std::map<std::string, std::string> fields = by_name(*told);
    const std::string& state = fields["state"];
    if (state == "success") return {};
    if (state == "failed" || state == "canceled") {
      return Status::unavailable("slots " + slots_text(move.slots) + " stay: " + fields["message"]);
    }
    progress.show("slots " + slots_text(move.slots), 0, 0,
                  state + ", " + fields["rows_moved"] + " rows" +
                      (fields["message"].empty() ? "" : " (" + fields["message"] + ")"));
    std::this_thread::sleep_for(kPoll);
  }
}

void print_moves(const std::vector<ClusterMember>& members, const std::vector<PlannedMove>& moves) {
  for (const PlannedMove& move : moves) {
    const auto from = find_member(members, move.from);
    const auto to = find_member(members, move.to);
    std::printf("move %u slots (%s) from %s to %s\n", move.slots.count(),
                slots_text(move.slots).c_str(), (*from)->address().c_str(),
                (*to)->address().c_str());
  }
}

Status run_moves(ClusterClient& cluster, const std::vector<ClusterMember>& members,
                 const std::vector<PlannedMove>& moves) {
  for (size_t i = 0; i < moves.size(); ++i) {
    const SteadyClock::time_point began = SteadyClock::now();
    const Status moved = run_move(cluster, members, moves[i]);
    if (!moved.ok()) {
      return Status::unavailable(std::string(moved.message()) +
                                 ". Completed moves are kept: run the command again to continue");
    }
    const std::chrono::duration<double> took = SteadyClock::now() - began;
    std::printf("%zu of %zu: %u slots moved in %.1f s\n", i + 1, moves.size(),
                moves[i].slots.count(), took.count());
    std::fflush(stdout);
  }
  return {};
}

// --- the subcommands -----------------------------------------------------------------------------

int show_cluster(const ClusterOptions& options) {
  ClusterClient cluster(options.entry);
  const auto members = cluster.members();
  if (!members.ok()) return report_failure(members.status());
  print_members(*members);
  const auto info = ClusterClient::ask(options.entry, {"CLUSTER", "INFO"});
  if (!info.ok()) return report_failure(info.status());
  const bool ok = info->find("cluster_state:ok") != std::string::npos;
  const bool down = std::any_of(members->begin(), members->end(),
                                [](const ClusterMember& member) { return member.failed; });
  const bool has_problems = print_problems(cluster.problems(*members));
  std::printf("the cluster is %s\n", !ok            ? "NOT SERVING"
                                     : down         ? "serving, with nodes down"
                                     : has_problems ? "serving, with problems"
                                                    : "ok");
  return ok && !down && !has_problems ? kExitOk : kExitUnhealthy;
}

Status check_new(const NodeAddress& address) {
  const auto text = ClusterClient::ask(address, {"CLUSTER", "NODES"});
  if (!text.ok()) return text.status();
  const auto members = parse_cluster_nodes(*text);
  if (!members.ok()) return members.status();
  const auto keys = ClusterClient::ask(address, {"INFO", "keyspace"});  // DBSIZE may be forwarded
  if (!keys.ok()) return keys.status();
  if (members->size() != 1 || !members->front().slots.empty()) {
    return Status::invalid_argument(address.text() + " is part of a cluster already");
  }
  if (keys->find("keys=") != keys->npos)
    return Status::invalid_argument(address.text() + " holds keys");
  return {};
}

Status meet(const NodeAddress& who, const NodeAddress& whom) {
  const auto text = ClusterClient::ask(whom, {"CLUSTER", "NODES"});
  if (!text.ok()) return text.status();
  const auto members = parse_cluster_nodes(*text);
  if (!members.ok()) return members.status();
  const auto self = std::find_if(members->begin(), members->end(),
                                 [](const ClusterMember& member) { return member.myself; });
  if (self == members->end()) return Status::corruption(whom.text() + " does not list itself");
  return ClusterClient::tell(who, {"CLUSTER", "MEET", whom.host, std::to_string(whom.port),
                                   std::to_string(self->bus_port)});
}

Result<std::string> id_of(const NodeAddress& node) {
  return ClusterClient::ask(node, {"CLUSTER", "MYID"});
}

Status make_cluster(const ClusterClient& cluster, const PlannedCluster& plan) {
  std::vector<NodeAddress> all;
  std::vector<std::pair<NodeAddress, NodeAddress>> replicas;  // with their primaries
  uint64_t epoch = 0;
  for (const PlannedCluster::Primary& planned : plan.primaries) {
    const NodeAddress primary = *cluster.at(planned.address);
    const SlotRange range = planned.slots.ranges().front();
    Status done = ClusterClient::tell(
        primary,
        {"CLUSTER", "ADDSLOTSRANGE", std::to_string(range.first), std::to_string(range.last)});
    if (done.ok()) {
      done = ClusterClient::tell(primary, {"CLUSTER", "SET-CONFIG-EPOCH", std::to_string(++epoch)});
    }
    if (!done.ok()) return done;
    all.push_back(primary);
    for (const std::string& text : planned.replicas) {
      replicas.emplace_back(*cluster.at(text), primary);
    }
  }
  for (const auto& [replica, primary] : replicas) all.push_back(replica);
  const Result<bool> generated = give_new_secret(all);
  if (!generated.ok()) return generated.status();
  std::puts(*generated
                ? "generated a secret; each node keeps it in <dir>/cluster-secret"
                : "generated no secret: a node has the option cluster-secret, or is too old");
  for (size_t i = 1; i < all.size(); ++i) {
    const Status met = meet(all.front(), all[i]);
    if (!met.ok()) return met;
  }
  Status known = wait_until("the nodes know each other",
                            [&] { return agreed(all, all.size(), /*serving=*/false); });
  if (!known.ok()) return known;
  for (const auto& [replica, primary] : replicas) {
    const auto id = id_of(primary);
    if (!id.ok()) return id.status();
    const Status follows = ClusterClient::tell(replica, {"CLUSTER", "REPLICATE", *id});
    if (!follows.ok()) return follows;
  }
  Status done = wait_until("the cluster serves", [&] { return agreed(all, all.size(), true); });
  for (const auto& [replica, primary] : replicas) {
    if (done.ok()) done = wait_for_copy(cluster, primary, replica);
  }
  return done;
}

int create_cluster(const ClusterOptions& options) {
  const ClusterClient cluster(options.entry);
  for (const std::string& node : options.nodes) {
    const auto address = cluster.at(node);
    const Status fresh = address.ok() ? check_new(*address) : address.status();
    if (!fresh.ok()) return report_failure(fresh);
  }
  const auto plan = plan_cluster(options.nodes, options.replicas);
  if (!plan.ok()) return report_failure(plan.status());
  for (const PlannedCluster::Primary& primary : plan->primaries) {
    std::printf("%s  slots %s\n", primary.address.c_str(), slots_text(primary.slots).c_str());
    for (const std::string& replica : primary.replicas) {
      std::printf("    replica %s\n", replica.c_str());
    }
  }
  return carry_out(options, ClusterClient(*cluster.at(options.nodes.front())),
                   [&] { return make_cluster(cluster, *plan); });
}

// Makes the node a member, as a primary without slots.
Status join_cluster(const ClusterClient& cluster, const std::vector<ClusterMember>& members,
                    const NodeAddress& added) {
  const NodeAddress entry = cluster.at(*std::ranges::find_if(members, &ClusterMember::myself));
  if (const Status copied = copy_secret(entry, added); !copied.ok()) return copied;
  if (const Status met = meet(entry, added); !met.ok()) return met;
  std::vector<NodeAddress> all = {added};
  for (const ClusterMember& member : members) {
    if (!member.failed) all.push_back(cluster.at(member));
  }
  return wait_until("all nodes know it",
                    [&] { return agreed(all, members.size() + 1, /*serving=*/false); });
}

// Each shard has its own functions.
Status copy_functions(const NodeAddress& from, const NodeAddress& to) {
  const Result<std::string> functions = ClusterClient::ask(from, {"FUNCTION", "DUMP"});
  if (!functions.ok() || *functions == seal_dump_payload({})) return functions.status();
  return insist("it has the functions", to, {"FUNCTION", "RESTORE", *functions, "REPLACE"});
}

Status add_node(const ClusterOptions& options, const std::vector<ClusterMember>& members,
                const NodeAddress& added, const ClusterMember* primary) {
  const ClusterClient cluster(options.entry);
  // A cluster that doesn't serve now won't do so because a node is added.
  const Result<bool> serves = agreed({options.entry}, members.size(), /*serving=*/true);
  Status done = serves.ok() ? join_cluster(cluster, members, added) : serves.status();
  if (done.ok() && primary != nullptr)
    done = ClusterClient::tell(added, {"CLUSTER", "REPLICATE", primary->id});
  if (done.ok())
    done = wait_until("it serves", [&] { return agreed({added}, members.size() + 1, *serves); });
  if (!done.ok()) return done;
  return primary != nullptr ? wait_for_copy(cluster, cluster.at(*primary), added)
                            : copy_functions(options.entry, added);
}

int replace_shard(const ClusterOptions& options, const std::vector<ClusterMember>& members,
                  const NodeAddress& added) {
  const ClusterClient cluster(options.entry);
  const Result<LostShard> lost = find_lost_shard(cluster, members, options.lost);
  if (!lost.ok()) return report_failure(lost.status());
  std::printf("add %s as the empty primary of slots %s\n", added.text().c_str(),
              slots_text(lost->slots).c_str());
  for (const ClusterMember& node : lost->nodes)
    std::printf("remove node %s, and give up its data\n", node.id.substr(0, 8).c_str());
  std::puts("stop the archiver first, or its newest backup will have these slots empty");
  return carry_out(options, cluster, [&] {
    Status done = join_cluster(cluster, members, added);
    if (done.ok()) done = take_over_lost_shard(*lost, added);
    if (done.ok()) done = copy_functions(options.entry, added);
    if (!done.ok()) return done;
    std::printf("next: syntropy restore FOLDER -h %s -p %u --slots %s --missing\n",
                added.host.c_str(), unsigned{added.port}, slots_text(lost->slots).c_str());
    return done;
  });
}

int add_to_cluster(const ClusterOptions& options) {
  ClusterClient cluster(options.entry);
  const auto members = cluster.members();
  if (!members.ok()) return report_failure(members.status());
  const auto added = cluster.at(options.nodes.front());
  const Status fresh = added.ok() ? check_new(*added) : added.status();
  if (!fresh.ok()) return report_failure(fresh);
  if (!options.lost.empty()) return replace_shard(options, *members, *added);
  const ClusterMember* primary = nullptr;
  if (!options.target.empty()) {
    const auto found = find_member(*members, options.target);
    if (!found.ok()) return report_failure(found.status());
    primary = *found;
    if (!primary->is_primary() || primary->failed) {
      return report_failure(Status::invalid_argument(
          options.target + (primary->failed ? " is down, so it can't be copied. If its whole shard "
                                              "is lost, use --in-place-of"
                                            : " is not a primary")));
    }
  }
  std::printf("add %s as %s\n", added->text().c_str(),
              primary == nullptr ? "a primary without slots ('syntropy cluster rebalance' gives it "
                                   "its share)"
                                 : ("a replica of " + primary->address()).c_str());
  return carry_out(options, cluster, [&] { return add_node(options, *members, *added, primary); });
}

Status remove_node(ClusterClient& cluster, const std::vector<ClusterMember>& members,
                   const ClusterMember& leaving, const std::vector<PlannedMove>& moves) {
  const Status moved = run_moves(cluster, members, moves);
  if (!moved.ok()) return moved;
  const ClusterMember* const other = other_primary(members, leaving);
  if (other == nullptr) return Status::invalid_argument("no other primary would be left");
  const Status forgotten =
      insist("it can be forgotten", cluster.at(*other), {"CLUSTER", "FORGET", leaving.id});
  if (!forgotten.ok() || leaving.failed) return forgotten;
  return ClusterClient::tell(cluster.at(leaving), {"CLUSTER", "RESET", "SOFT"});
}

int remove_from_cluster(const ClusterOptions& options) {
  ClusterClient cluster(options.entry);
  const auto members = cluster.members();
  if (!members.ok()) return report_failure(members.status());
  const auto found = find_member(*members, options.nodes.front());
  if (!found.ok()) return report_failure(found.status());
  const ClusterMember& leaving = **found;
  if (leaving.failed && !leaving.slots.empty()) {
    return report_failure(Status::invalid_argument(
        leaving.address() +
        " is down and still owns slots. Start it or promote its replica. If its "
        "whole shard is lost, use 'syntropy cluster add --in-place-of'"));
  }
  const auto moves = plan_removal(*members, leaving);
  if (!moves.ok()) return report_failure(moves.status());
  print_moves(*members, *moves);
  std::printf("remove %s\n", leaving.address().c_str());
  const ClusterMember* const other = other_primary(*members, leaving);
  return carry_out(options, other != nullptr ? ClusterClient(cluster.at(*other)) : cluster,
                   [&] { return remove_node(cluster, *members, leaving, *moves); });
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

Result<std::vector<PlannedMove>> plan_moves(ClusterClient& cluster,
                                            const std::vector<ClusterMember>& members,
                                            const ClusterOptions& options) {
  const auto weights = read_weights(members, options.weights);
  if (!weights.ok()) return weights.status();
  if (options.by == SlotLoad::kCount) return plan_rebalance(members, *weights, options.threshold);
  const auto ask = [&cluster](
                       const ClusterMember& member,
                       const std::vector<std::string>& words) -> Result<std::vector<std::string>> {
    Result<NodeConnection> node = NodeConnection::open(cluster.at(member));
    if (!node.ok()) return node.status();
    return node->call(words);
  };
  const auto loads = gather_slot_loads(members, options.by, ask);
  if (!loads.ok()) return loads.status();
  return plan_rebalance_of(*loads, members, *weights, options.threshold);
}

int rebalance(const ClusterOptions& options) {
  ClusterClient cluster(options.entry);
  const auto members = cluster.members();
  if (!members.ok()) return report_failure(members.status());
  const auto moves = plan_moves(cluster, *members, options);
  if (!moves.ok()) return report_failure(moves.status());
  if (moves->empty()) {
    std::puts("every primary has its share already");
    return kExitOk;
  }
  print_moves(*members, *moves);
  return carry_out(options, cluster, [&] { return run_moves(cluster, *members, *moves); });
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
  std::vector<std::string> words = {"CLUSTER", "FAILOVER"};
  if (options.takeover) {
    words.emplace_back("TAKEOVER");
  } else if (options.force) {
    words.emplace_back("FORCE");
  }
  const NodeAddress address = cluster.at(**replica);
  const auto is_promoted = [&]() -> Result<bool> {
    const auto now = ClusterClient(address).members();
    if (!now.ok()) return now.status();
    return std::any_of(now->begin(), now->end(), [](const ClusterMember& member) {
      return member.myself && member.is_primary() && !member.slots.empty();
    });
  };
  return carry_out(options, ClusterClient(address), [&] {
    const Status begun = ClusterClient::tell(address, words);
    return begun.ok() ? wait_until("it is the primary", is_promoted) : begun;
  });
}

void add_join_options(CLI::App* command, ClusterOptions* options) {
  command->add_option("node", options->nodes, "host:port of the node")->required()->expected(1);
  command->add_option("--replica-of", options->target,
                      "Primary to replicate; by default the node is a primary without slots");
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

}  // namespace

void add_cluster_command(CLI::App& app, int* exit_code) {
  CLI::App* const cluster =
      app.add_subcommand("cluster", "Create a cluster, and manage its nodes and slots");
  cluster->set_help_flag("--help", "Print help and exit");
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
  {
    auto [command, options] =
        declare("status", "Show the nodes, their slots and their problems", show_cluster,
                /*changes=*/false);
    command->footer("Exit code: 0 ok, 1 a node has a problem or a warning, 2 unreachable.");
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
        declare("remove", "Move a node's slots to the others and remove it", remove_from_cluster);
    command->add_option("node", options->nodes, "The node")->required()->expected(1);
  }
  {
    auto [command, options] =
        declare("rebalance", "Give every primary its share of the slots", rebalance);
    add_load_option(*command, &options->by);
    command->add_option(
        "--weight", options->weights,
        "NODE=WEIGHT: relative share of a node (default 1); 0 removes all its slots");
    command
        ->add_option("--threshold", options->threshold,
                     "Do nothing if every primary is within this percentage of its share")
        ->capture_default_str()
        ->check(CLI::Range(0.0, 100.0));
  }
  {
    auto [command, options] = declare("failover", "Promote a replica to primary", fail_over);
    command->add_option("replica", options->nodes, "The replica")->required()->expected(1);
    command->add_flag("--force", options->force, "Do not wait for the primary; use if it is down");
    command->add_flag("--takeover", options->takeover,
                      "Also skip the election; use if most primaries are down");
  }
}

}  // namespace syntropy
