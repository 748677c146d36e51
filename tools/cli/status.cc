// `syntropy status`: is a running node well?
#include <algorithm>
#include <cstdio>
#include <memory>
#include <nlohmann/json.hpp>

#include "server/admin/machines_json.h"
#include "server/protocol/client/node_connection.h"
#include "tools/cli/cluster_client.h"
#include "tools/cli/commands.h"
#include "tools/cli/machines.h"
#include "tools/cli/node_status.h"

namespace syntropy {
namespace {

struct StatusOptions {
  NodeAddress address;
  bool json = false;
};

// A node sees what follows from a lost majority, and only the merged list has the cause. So the cause
// takes the place of the node's problems that the merged list lacks.
void name_the_cause(const std::vector<HealthProblem>& merged, std::vector<HealthProblem>* own) {
  const auto cause = std::ranges::find(merged, "no-quorum", &HealthProblem::kind);
  if (cause == merged.end()) return;
  const size_t replaced = std::erase_if(*own, [&](const HealthProblem& problem) {
    return problem.kind == cause->kind ||
           std::ranges::none_of(merged, [&](const auto& other) { return other.is_same(problem); });
  });
  if (replaced != 0) own->insert(own->begin(), *cause);
}

// The problems of the node's cluster that need attention, and that the node doesn't list itself.
std::vector<HealthProblem> problems_elsewhere(NodeAddress address, NodeStatus* status) {
  constexpr double kOthersTimeoutS = 2;  // a node that hangs must not fail the check of this one
  address.timeout_s = std::min(address.timeout_s, kOthersTimeoutS);
  ClusterClient cluster(address);
  const auto members = cluster.members();
  if (!members.ok()) {
    return {{Severity::kWarning, "unreachable", {},
             "The other nodes can't be asked: " + std::string(members.status().message()),
             "Run this as a user that may use CLUSTER NODES."}};
  }
  const auto self = std::ranges::find_if(*members, &ClusterMember::myself);
  std::vector<HealthProblem> problems = cluster.problems(*members);
  name_the_cause(problems, &status->listed);
  std::erase_if(problems, [&](const HealthProblem& problem) {
    const bool is_own = self != members->end() && problem.node == self->address();
    return !needs_attention(problem) || std::ranges::any_of(status->listed, [&](const auto& listed) {
      return listed.is_same(problem) || (is_own && listed.node.empty() && listed.kind == problem.kind);
    });
  });
  return problems;
}

Result<NodeStatus> ask(const NodeAddress& address) {
  Result<NodeConnection> node = NodeConnection::open(address);
  if (!node.ok()) return node.status();
  Result<std::string> info = node->call_text({"INFO", "everything"});
  if (!info.ok()) return info.status();
  // CONFIG may have been renamed away; then the policy stays unknown.
  const auto policy = node->call({"CONFIG", "GET", "appendfsync"});
  const bool known = policy.ok() && policy->size() == 2;
  const InfoFields fields = parse_info(*info);
  Result<NodeStatus> status = read_node_status(fields, known ? (*policy)[1] : std::string());
  if (status.ok()) status->is_on_machine = fields.contains("machine_role");
  if (status.ok() &&
      (field_number(fields, "cluster_enabled") != 0 || fields.contains("replica_set")))
    status->elsewhere = problems_elsewhere(address, &*status);
  return status;
}

/// Error texts may hold bytes that are no UTF-8.
void print(const nlohmann::json& json) {
  std::puts(json.dump(2, ' ', false, nlohmann::json::error_handler_t::replace).c_str());
}

int show_status(const StatusOptions& options) {
  const std::string address = options.address.text();
  Result<NodeStatus> status = ask(options.address);
  if (!status.ok() && options.json) {
    print(nlohmann::json{{"address", address},
                         {"healthy", false},
                         {"problems", nlohmann::json::array({status.status().message()})}});
    return kExitFailed;
  }
  if (!status.ok()) return report_failure(status.status());
  const MachineView machines =
      status->is_on_machine ? ClusterClient(options.address).machines_at(ClusterClient::entry())
                            : MachineView();
  if (options.json) {
    nlohmann::json json = status_json(*status, address);
    if (status->is_on_machine) json["machines"] = machines_json(machines);
    print(json);
  } else {
    std::fputs(status_text(*status, address).c_str(), stdout);
    if (status->is_on_machine)
      std::printf("\n%s%s", machine_table_text(machines).c_str(),
                  placement_text(machines, 1).c_str());
  }
  return status->problems().empty() ? kExitOk : kExitUnhealthy;
}

}  // namespace

void add_status_command(CLI::App& app, int* exit_code) {
  const auto options = std::make_shared<StatusOptions>();
  CLI::App* const command = app.add_subcommand("status", "Show the health of a node");
  add_address_options(*command, &options->address);
  command->add_flag("--json", options->json, "Print JSON, for programs");
  command->footer(
      "Exit code: 0 healthy, 1 unhealthy (see the PROBLEM lines), 2 unreachable.\n"
      "Problems of other nodes of its cluster are warnings; 'syntropy cluster status' judges all.\n\n"
      "Examples:\n"
      "  syntropy status -h db1 -p 7379\n"
      "  syntropy status --json | jq .durability\n"
      "  syntropy status >/dev/null || page-someone");
  command->callback([options, exit_code] { *exit_code = show_status(*options); });
}

}  // namespace syntropy
