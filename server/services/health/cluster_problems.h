// The one list of problems, of all nodes of a cluster. `syntropy cluster`, `syntropy status` and the
// dashboard ask the nodes, and judge the answers here.
//
// Thread safety: values and pure functions.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "server/cluster/cluster_plan.h"
#include "server/services/health/info_fields.h"
#include "server/services/health/problems.h"
#include "storage/base/status.h"

namespace syntropy {

/// One member's answer to INFO default problems.
struct NodeReport {
  ClusterMember member;
  InfoFields info = {};    // empty: it wasn't asked, or didn't answer
  std::string error = {};  // why it didn't answer
};

/// False for a member that is down, and for an address that hasn't joined: it must get no password.
inline bool can_be_asked(const ClusterMember& member) {
  return member.myself || !(member.failed || member.handshake);
}

/// The problems that the nodes list, each once, the worst first. A member without an answer
/// is a problem too. A lost majority is one problem (lost_majority.h), and so is a member that
/// is down or whose disk hangs.
std::vector<HealthProblem> cluster_problems(const std::vector<NodeReport>& reports);

/// Whether it is critical or a warning. A cluster is ok if none of its problems is.
inline bool needs_attention(const HealthProblem& problem) {
  return problem.level < Severity::kNotice;
}

/// Whether writes are refused for it, though all slots may have a primary.
inline bool refuses_writes(const HealthProblem& problem) {
  return problem.kind == "no-quorum" || problem.kind == "replica-disks-full";
}

/// Says when a new replica has its copy: all that its primary had at the first check.
class CopyWatch {
 public:
  /// Ask the primary first. Ok: the copy is complete. kIncomplete: it has advanced since the last
  /// check. kUnavailable: it hasn't; the message names the problems of the two nodes.
  Status check(const NodeReport& primary, const NodeReport& replica);

 private:
  std::optional<int64_t> wanted_offset_;
  // The highest so far. A copy that breaks off and starts again at the same place doesn't advance.
  int64_t copied_rows_ = 0;
  int64_t offset_ = 0;
};

}  // namespace syntropy
