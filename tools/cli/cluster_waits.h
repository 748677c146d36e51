// What `syntropy cluster` waits for before it says "done".
//
// Errors: kUnavailable if nothing has advanced for 60 s. The message says what was waited for.
//
// Thread safety: one thread. Calls block, and show their progress on the terminal.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "server/services/health/problems.h"
#include "tools/cli/cluster_client.h"

namespace syntropy {

/// Asks `done` until it says true. `what` completes "waiting until".
Status wait_until(const std::string& what, const std::function<Result<bool>()>& done);

/// Sends the command until the node accepts it. The error is the node's last one.
Status insist(const std::string& what, const NodeAddress& node,
              const std::vector<std::string>& words);

/// Whether each of these nodes knows `count` members, all of which have joined. If `serving`, each
/// must also serve keys.
Result<bool> agreed(const std::vector<NodeAddress>& nodes, size_t count, bool serving);

/// Waits until the replica has all that the primary has now. It may take any time while the copy
/// advances.
Status wait_for_copy(const ClusterClient& cluster, const NodeAddress& primary,
                     const NodeAddress& replica);

/// The problems of the cluster after a change. A change causes problems for a moment, so this waits
/// up to 15 s for the nodes to agree, and for all problems to end that aren't among `before`.
Result<std::vector<HealthProblem>> problems_after_change(const ClusterClient& cluster,
                                                         const std::vector<HealthProblem>& before);

}  // namespace syntropy
