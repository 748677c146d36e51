// ClusterClient: finds the nodes of a cluster by way of one of them, the entry, and asks them with
// the entry's login.
//
// Errors: what the node answers, with its address before it; kUnavailable when it can't be reached.
//
// Thread safety: any thread; it holds no connection.
#pragma once

#include <memory>
#include <utility>
#include <vector>

#include "server/admin/node_caller.h"
#include "server/protocol/client/node_connection.h"
#include "server/services/health/cluster_problems.h"
#include "tools/cli/inner_ports.h"

namespace syntropy {

class ClusterClient final : public NodeCaller {
 public:
  explicit ClusterClient(NodeAddress entry) : entry_(std::move(entry)) {}

  Result<RespReply> ask(const ClusterMember& node, const RespCommand& command) override;

  /// Stands for the entry in ask().
  static ClusterMember entry();
  /// Asks the entry for the ports on which the members listen (inner_ports.h).
  void learn_ports();
  /// As the entry sees them. It does learn_ports() too.
  Result<std::vector<ClusterMember>> members();
  /// A client whose entry is that member.
  ClusterClient through(const ClusterMember& member) const;

  /// Asks all members, several at a time, and returns cluster_problems().
  std::vector<HealthProblem> problems(const std::vector<ClusterMember>& members) const;

 private:
  NodeAddress at(const ClusterMember& member) const;
  /// Asks the member for its problems. If it doesn't answer, the report says why.
  NodeReport report_of(const ClusterMember& member) const;

  const NodeAddress entry_;
  std::shared_ptr<InnerPorts> ports_ = std::make_shared<InnerPorts>();
};

}  // namespace syntropy
