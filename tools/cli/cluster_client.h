// ClusterClient: finds the nodes of a cluster by way of one of them, and asks them.
//
// Errors: what the node answers, with its address before it; kUnavailable when it can't be reached.
//
// Thread safety: any thread; it holds no connection.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "server/cluster/cluster_plan.h"
#include "server/protocol/client/node_connection.h"
#include "server/services/health/cluster_problems.h"
#include "storage/base/status.h"
#include "tools/cli/compare/endpoint.h"

namespace syntropy {

class ClusterClient {
 public:
  explicit ClusterClient(const NodeAddress& entry) : entry_(entry) {}

  /// Asks the entry node.
  Result<std::vector<ClusterMember>> members() const;
  /// The same node by its place in the cluster, with the password of the entry.
  NodeAddress at(const ClusterMember& member) const { return at(member.host, member.port); }
  NodeAddress at(const std::string& host, uint16_t port) const;
  /// kInvalidArgument: the text is no host:port.
  Result<NodeAddress> at(const std::string& text) const;

  /// Asks the member for its problems. If it doesn't answer, the report says why.
  NodeReport report_of(const ClusterMember& member) const;
  /// Asks all members, several at a time, and returns cluster_problems().
  std::vector<HealthProblem> problems(const std::vector<ClusterMember>& members) const;

  static Result<std::string> ask(const NodeAddress& address, const std::vector<std::string>& words);
  static Status tell(const NodeAddress& address, const std::vector<std::string>& words) {
    return ask(address, words).status();
  }

 private:
  const NodeAddress entry_;
};

/// Generates a secret and stores it on these nodes, which know no others. False if one of them can't take it: it has the option
/// `cluster-secret`, or is too old. Then none is changed.
Result<bool> give_new_secret(const std::vector<NodeAddress>& nodes);
/// Stores the member's secret on a new node. Does nothing if the secret is an option on one of the two.
Status copy_secret(const NodeAddress& member, const NodeAddress& added);

}  // namespace syntropy
