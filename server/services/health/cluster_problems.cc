#include "server/services/health/cluster_problems.h"

#include <algorithm>
#include <set>
#include <utility>

#include "server/services/health/lost_majority.h"

namespace syntropy {
namespace {

bool says_it_is_down(const HealthProblem& problem) {
  return problem.kind == "shard-down" || problem.kind == "no-primary" ||
         problem.kind == "last-copy" || problem.kind == "node-down" || problem.kind == "disk-unfit";
}

HealthProblem silence_of(const NodeReport& report) {
  const std::string node = report.member.address();
  if (report.member.handshake) {
    return {Severity::kWarning, "not-joined", node, node + " has not joined yet",
            "Wait for it. If it doesn't join, check its bus port and its 'cluster-secret'."};
  }
  if (report.member.port == 0) {
    const std::string id = report.member.id.substr(0, 8);
    return {Severity::kWarning, "unreachable", id, "Another node has the address of node " + id,
            "If node " + id + " has lost its disk, replace it. Name it by this id."};
  }
  return {report.member.slots.empty() ? Severity::kWarning : Severity::kCritical, "unreachable",
          node,
          node + (report.error.empty() ? " doesn't answer the other nodes"
                                       : " can't be asked for its problems: " + report.error),
          "Check " + node + ". If it runs, check the network and its password."};
}

}  // namespace

std::vector<HealthProblem> cluster_problems(const std::vector<NodeReport>& reports) {
  std::vector<HealthProblem> all;
  std::set<std::string> down;
  // What a node says of itself comes first, because it knows the reasons.
  std::vector<HealthProblem> of_others;
  for (const NodeReport& report : reports) {
    if (report.info.empty()) continue;
    for (HealthProblem& problem : problems_of_node(report.info, report.member.address())) {
      if (says_it_is_down(problem)) down.insert(problem.node);
      (problem.node == report.member.address() ? all : of_others).push_back(std::move(problem));
    }
  }
  all.insert(all.end(), of_others.begin(), of_others.end());
  for (const NodeReport& report : reports) {
    if (report.info.empty() && !down.contains(report.member.address()))
      all.push_back(silence_of(report));
  }
  std::set<std::pair<std::string, std::string>> seen;
  std::erase_if(all, [&](const HealthProblem& problem) {
    return !seen.emplace(problem.kind, problem.node).second;
  });
  for (const LostMajority& shard : find_lost_majorities(reports)) {
    // A member that only the asker can't reach is no cause of anything.
    const bool is_confirmed = std::ranges::all_of(shard.silent, &ClusterMember::failed);
    if (shard.refuses_writes && is_confirmed) replace_consequences(shard, &all);
  }
  std::ranges::stable_sort(all, {}, &HealthProblem::level);
  return all;
}

Status CopyWatch::check(const NodeReport& primary, const NodeReport& replica) {
  if (!wanted_offset_ && primary.info.contains("master_repl_offset"))
    wanted_offset_ = field_number(primary.info, "master_repl_offset");
  const int64_t offset = field_number(replica.info, "slave_repl_offset");
  const int64_t rows = field_number(replica.info, "master_sync_rows");
  const bool follows = field_text(replica.info, "master_link_status") == "up";
  if (follows && wanted_offset_ && offset >= *wanted_offset_) return {};
  const bool advanced = offset > offset_ || rows > copied_rows_;
  offset_ = std::max(offset_, offset);
  copied_rows_ = std::max(copied_rows_, rows);
  if (advanced) return Status::incomplete(std::to_string(copied_rows_) + " rows copied");
  std::string why = replica.member.address() + " has no complete copy.";
  for (const HealthProblem& problem : cluster_problems({primary, replica})) {
    const bool concerns_them =
        problem.node == replica.member.address() || problem.node == primary.member.address();
    if (concerns_them && needs_attention(problem)) why += " " + problem.title + ".";
  }
  return Status::unavailable(why);
}

}  // namespace syntropy
