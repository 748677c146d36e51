#include "server/services/health/cluster_problems.h"

#include <algorithm>
#include <iterator>
#include <set>
#include <utility>

#include "server/services/health/lost_majority.h"

namespace syntropy {
namespace {

bool says_it_is_down(const HealthProblem& problem) {
  return problem.kind == "shard-down" || problem.kind == "no-primary" ||
         problem.kind == "last-copy" || problem.kind == "node-down" || problem.kind == "disk-unfit";
}

bool is_disk_fault(const HealthProblem& problem) {
  return problem.kind == "disk-hung" || problem.kind == "disk-failed";
}

// Whether `other` only follows from a member that is down, or whose disk doesn't work.
bool follows_from(const HealthProblem& cause, const HealthProblem& other) {
  constexpr std::string_view kOfMember[] = {"cut-off",   "disk-unfit",  "incomplete-copy",
                                            "node-down", "not-counted", "not-following",
                                            "proof-old", "unreachable", "write-stall"};
  if (other.is_same(cause)) return false;
  // A seed is known by its name, and a member by its address. So any silent seed is taken for the member.
  if (other.kind == "seed-unreachable") return other.level != Severity::kCritical;
  if (other.kind == "no-margin") return other.title.find(cause.node + " ") != std::string::npos;
  return other.node == cause.node && std::ranges::count(kOfMember, other.kind) != 0;
}

// One problem for one cause.
void fold_consequences(std::vector<HealthProblem>* problems) {
  std::vector<HealthProblem> causes;
  std::ranges::copy_if(*problems, std::back_inserter(causes), is_disk_fault);
  std::ranges::copy_if(*problems, std::back_inserter(causes), says_it_is_down);
  for (const HealthProblem& cause : causes) {
    const auto is_it = [&cause](const HealthProblem& problem) { return problem.is_same(cause); };
    if (std::ranges::none_of(*problems, is_it)) continue;  // it follows from an earlier one
    bool has_margin = true;
    std::erase_if(*problems, [&](const HealthProblem& other) {
      if (!follows_from(cause, other)) return false;
      has_margin &= other.kind != "no-margin";
      return true;
    });
    if (!has_margin)
      std::ranges::find_if(*problems, is_it)->title += ". Writes stop if one more member fails";
  }
}

HealthProblem silence_of(const NodeReport& report) {
  const std::string node = report.member.address();
  if (report.member.handshake) {
    return HealthProblem::of(
        Severity::kWarning, "not-joined", node, node + " has not joined yet",
        "Wait for it. If it doesn't join, check its bus port and its 'cluster-secret'.");
  }
  if (report.member.port == 0) {
    const std::string id = report.member.id.substr(0, 8);
    return HealthProblem::of(
        Severity::kWarning, "unreachable", id, "Another node has the address of node " + id,
        "If node " + id + " has lost its disk, replace it. Name it by this id.");
  }
  return HealthProblem::of(
      report.member.slots.empty() ? Severity::kWarning : Severity::kCritical, "unreachable", node,
      node + (report.error.empty() ? " doesn't answer the other nodes"
                                   : " can't be asked for its problems: " + report.error),
      "Check " + node + ". If it runs, check the network and its password.");
}

}  // namespace

std::vector<HealthProblem> cluster_problems(const std::vector<NodeReport>& reports) {
  std::vector<HealthProblem> all;
  std::set<std::string> down;
  // What a node says of itself comes first, because it knows the reasons.
  std::vector<HealthProblem> of_others;
  for (const NodeReport& report : reports) {
    if (report.info.empty()) continue;
    for (HealthProblem& problem : read_problems(report.info)) {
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
    // Each member reports a silent seed as its own problem.
    const bool is_of_seed = problem.kind == "seed-unreachable";
    return !seen.emplace(problem.kind, is_of_seed ? problem.title : problem.node).second;
  });
  for (const LostMajority& shard : find_lost_majorities(reports)) {
    // A member that only the asker can't reach is no cause of anything.
    const bool is_confirmed =
        std::ranges::all_of(shard.silent, &ClusterMember::failed) && !shard.has_unasked_witness;
    if (is_confirmed) replace_consequences(shard, &all);
  }
  fold_consequences(&all);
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
