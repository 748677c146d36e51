// NodeCaller: how an operation reaches the nodes of a cluster. The command line tool connects to
// them. The dashboard runs commands on its own node, and reaches the others through the proxy.
//
// Errors: an error reply is an error too. Messages name the node, and hold the reply's text.
//
// Thread safety: as the implementation says. Calls block.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "server/cluster/cluster_plan.h"
#include "server/protocol/resp/reply_reader.h"
#include "server/protocol/resp/request_writer.h"
#include "server/services/health/info_fields.h"
#include "server/services/health/machine_view.h"

namespace syntropy {

class NodeCaller {
 public:
  virtual ~NodeCaller() = default;

  /// `node.myself` means the node by which the caller found the cluster. The node may be sent a
  /// password. Errors are kUnavailable or kInvalidArgument.
  virtual Result<RespReply> ask(const ClusterMember& node, const RespCommand& command) = 0;

  /// For a command that answers one text.
  Result<std::string> ask_text(const ClusterMember& node, const RespCommand& command);
  /// The members as that node sees them.
  Result<std::vector<ClusterMember>> members_at(const ClusterMember& node);
  /// Whether the node says that the cluster serves keys.
  Result<bool> is_serving(const ClusterMember& node);
  /// As that node sees them. There are none if the cluster was placed by hand, or the node can't be asked.
  MachineView machines_at(const ClusterMember& node);
  /// nullopt: the node stores no secret, as it has the option `cluster-secret`.
  Result<std::optional<std::string>> stored_secret(const ClusterMember& node);
};

/// The text of a reply; empty for a failure.
std::string_view reply_text(const Result<RespReply>& reply);
/// The maps in an array of maps; none for a failure.
std::vector<InfoFields> reply_maps(const Result<RespReply>& reply);

}  // namespace syntropy
