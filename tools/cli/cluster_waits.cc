#include "tools/cli/cluster_waits.h"

#include <algorithm>
#include <chrono>
#include <set>
#include <thread>

#include "server/services/health/cluster_problems.h"
#include "tools/cli/progress.h"

namespace syntropy {
namespace {

constexpr std::chrono::milliseconds kWaitPoll{100};
constexpr std::chrono::seconds kWaitTimeout{60};
constexpr std::chrono::seconds kSettleTimeout{15};

std::set<std::string> layout_of(const std::vector<ClusterMember>& members) {
  std::set<std::string> layout;
  for (const ClusterMember& member : members)
    layout.insert(member.id + " " + member.primary + " " + member.slots.text());
  return layout;
}

// Whether all nodes that answer see the same roles and slots, and no replica follows a replica.
bool have_one_layout(const ClusterClient& cluster, const std::vector<ClusterMember>& members) {
  const std::set<std::string> layout = layout_of(members);
  return std::ranges::all_of(members, [&](const ClusterMember& member) {
    if (!can_be_asked(member)) return true;
    if (!member.primary.empty()) {
      const auto primary = find_member(members, member.primary);
      if (primary.ok() && !(*primary)->is_primary()) return false;
    }
    const auto theirs = ClusterClient(cluster.at(member)).members();
    return !theirs.ok() || layout_of(*theirs) == layout;
  });
}

}  // namespace

Status wait_until(const std::string& what, const std::function<Result<bool>()>& done) {
  Progress progress;
  const auto give_up = std::chrono::steady_clock::now() + kWaitTimeout;
  while (true) {
    const Result<bool> now = done();
    if (now.ok() && *now) return {};
    if (std::chrono::steady_clock::now() > give_up) {
      return now.ok() ? Status::unavailable("timed out after 60 s while waiting until " + what)
                      : now.status();
    }
    progress.show("waiting until " + what, 0, 0);
    std::this_thread::sleep_for(kWaitPoll);
  }
}

Status insist(const std::string& what, const NodeAddress& node,
              const std::vector<std::string>& words) {
  return wait_until(what, [&]() -> Result<bool> {
    if (Status told = ClusterClient::tell(node, words); !told.ok()) return told;
    return true;
  });
}

Result<bool> agreed(const std::vector<NodeAddress>& nodes, size_t count, bool serving) {
  for (const NodeAddress& node : nodes) {
    const auto members = ClusterClient(node).members();
    if (!members.ok()) return members.status();
    if (members->size() != count || std::ranges::any_of(*members, &ClusterMember::handshake))
      return false;
    const auto info = ClusterClient::ask(node, {"CLUSTER", "INFO"});
    if (!info.ok()) return info.status();
    if (serving && info->find("cluster_state:ok") == std::string::npos) return false;
  }
  return true;
}

Status wait_for_copy(const ClusterClient& cluster, const NodeAddress& primary,
                     const NodeAddress& replica) {
  const auto report_of = [&cluster](const NodeAddress& node) {
    ClusterMember member;
    member.host = node.host;
    member.port = node.port;
    return cluster.report_of(member);
  };
  Progress progress;
  CopyWatch watch;
  auto advanced = std::chrono::steady_clock::now();
  while (true) {
    const NodeReport source = report_of(primary);
    Status copy = watch.check(source, report_of(replica));
    if (copy.ok()) return copy;
    if (copy.is(StatusCode::kIncomplete)) {
      advanced = std::chrono::steady_clock::now();
      progress.show(replica.text() + " copies " + primary.text(), 0, 0, copy.message());
    } else if (std::chrono::steady_clock::now() > advanced + kWaitTimeout) {
      return Status::unavailable("the copy has not advanced for 60 s. " +
                                 std::string(copy.message()) +
                                 " The node stays a replica and goes on trying: watch it with "
                                 "'syntropy cluster status'");
    }
    std::this_thread::sleep_for(kWaitPoll);
  }
}

Result<std::vector<HealthProblem>> problems_after_change(const ClusterClient& cluster,
                                                         const std::vector<HealthProblem>& before) {
  const auto is_new = [&before](const HealthProblem& problem) {
    return needs_attention(problem) &&
           std::ranges::none_of(before, [&](const auto& old) { return old.is_same(problem); });
  };
  Progress progress;
  const auto give_up = std::chrono::steady_clock::now() + kSettleTimeout;
  while (true) {
    const auto members = cluster.members();
    if (!members.ok()) return members.status();
    const bool is_agreed = have_one_layout(cluster, *members);
    std::vector<HealthProblem> problems = cluster.problems(*members);
    if ((is_agreed && std::ranges::none_of(problems, is_new)) ||
        std::chrono::steady_clock::now() > give_up)
      return problems;
    progress.show("waiting until the cluster has settled", 0, 0);
    std::this_thread::sleep_for(kWaitPoll);
  }
}

}  // namespace syntropy
