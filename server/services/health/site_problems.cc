#include "server/services/health/site_problems.h"

#include <fmt/format.h>

#include <algorithm>

namespace syntropy {
namespace {

constexpr uint64_t kSiteDownMs = 10'000;  // longer than a failover at the other site
constexpr uint64_t kSiteLagMs = 30'000;
constexpr uint64_t kMissedMarks = 10;         // in purge intervals
constexpr uint64_t kEdgeAwayMs = 86'400'000;  // edges are made to be away

void add_link_problem(const PeerReport& peer, std::vector<HealthProblem>* found) {
  const auto add = [&](Severity level, ProblemName kind, const std::string& what,
                       const char* advice) {
    found->push_back(HealthProblem::of(level, kind, {},
                                       fmt::format("The site '{}' {}", peer.name, what), advice));
  };
  const std::string reason = peer.error.empty() ? "" : ": " + peer.error;
  constexpr const char* kDownAdvice =
      "Check the other site and the network. Both sites take writes meanwhile, and catch up "
      "afterwards.";
  switch (peer.condition) {
    case PeerCondition::kFollowing:
    case PeerCondition::kComparing:
      if (peer.is_edge || peer.lag_ms <= kSiteLagMs) return;
      return add(Severity::kWarning, "site-lagging",
                 fmt::format("is {} s behind", peer.lag_ms / 1000),
                 "Wait for it to catch up. If it doesn't, check the bandwidth and 'site-rate'.");
    case PeerCondition::kDown:
      if (peer.is_edge || peer.lag_ms <= kSiteDownMs) return;
      return add(Severity::kWarning, "site-down", "has no link" + reason, kDownAdvice);
    case PeerCondition::kRefused:
      if (peer.error.empty()) return;  // this site is retired
      return add(Severity::kWarning, "site-down", "can't link" + reason, kDownAdvice);
    case PeerCondition::kPaused:
      return add(Severity::kNotice, "site-paused", "has a paused link",
                 "End the pause with 'syntropy site resume', at the site that has begun it.");
    case PeerCondition::kClock:
      return add(Severity::kWarning, "site-clock", "can't link" + reason,
                 "Synchronize the clocks of the machines. The link then resumes by itself.");
    case PeerCondition::kInvited:
    case PeerCondition::kRetired:
    case PeerCondition::kUnshared:
      return;
  }
}

}  // namespace

std::vector<HealthProblem> site_problems(const SiteReport& report, uint64_t purge_interval_s) {
  std::vector<HealthProblem> found;
  if (!report.node_error.empty()) {
    found.push_back(HealthProblem::of(Severity::kWarning, "site-down", {},
                                      "No links to other sites run: " + report.node_error,
                                      "Remove that cause. The node tries again every second."));
  }
  if (report.is_retired) {
    found.push_back(HealthProblem::of(
        Severity::kWarning, "site-retired", {},
        fmt::format("The site '{}' was retired, and serves alone", report.name),
        "Get a new invitation, and run 'syntropy site rejoin'. To stay alone, run "
        "'syntropy site leave'."));
  }
  if (report.stamps_ahead_ms != 0) {
    found.push_back(HealthProblem::of(
        Severity::kWarning, "site-clock", {},
        fmt::format("The writes of the site '{}' are dated {} s ahead, because a clock was wrong",
                    report.name, report.stamps_ahead_ms / 1000),
        "Check the clock. Until that time has passed, this site's writes win conflicts."));
  }
  if (report.is_loading) {
    found.push_back(HealthProblem::of(
        Severity::kCritical, "loading", {},
        fmt::format("The site '{}' refuses clients until it has copied a peer", report.name),
        "Wait for the copy. 'syntropy site status' shows the progress."));
  }
  const uint64_t max_age_ms = kMissedMarks * 1000 * (purge_interval_s == 0 ? 60 : purge_interval_s);
  for (const PeerReport& peer : report.peers) {
    add_link_problem(peer, &found);
    if (peer.mark_age_ms <= std::max(max_age_ms, peer.is_edge ? kEdgeAwayMs : 0)) continue;
    found.push_back(HealthProblem::of(
        peer.is_edge ? Severity::kNotice : Severity::kWarning, "site-holds-purge", {},
        fmt::format("The site '{}' has held back purging for {} s: {} bytes of "
                    "deleted keys wait on this node's disk",
                    peer.name, peer.mark_age_ms / 1000, report.held_bytes),
        "Bring that site back, or remove it with 'syntropy site retire'."));
  }
  std::ranges::stable_sort(found, {}, &HealthProblem::level);
  return found;
}

}  // namespace syntropy
