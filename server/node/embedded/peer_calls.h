// What an embedded node does as the client of another node.
//
// Thread safety: as the sessions and pools that are passed in.
#pragma once

#include <chrono>
#include <cstdint>
#include <string>

#include "server/cluster/cluster.h"
#include "server/node/embedded/session_pool.h"
#include "server/public/syntropy/node.h"

namespace syntropy {

/// As Node::compare(). The program carries the messages of RECONCILE between the two nodes.
Result<KeyDifferences> compare_nodes(SessionPool& own, SessionPool& other);
Result<KeyDifferences> compare_nodes(SessionPool& own, const ServerAddress& other);

/// Gives the node the member's secret, unless either has it as an option. Returns the member's bus
/// port. Errors as Node::join().
Result<uint16_t> prepare_join(SessionPool& own, const ServerAddress& member);
/// Meets the node at that bus port, and returns when the two know each other. kUnavailable: they don't
/// within `timeout`.
Status meet_node(Cluster& cluster, const std::string& host, uint16_t bus_port,
                 std::chrono::milliseconds timeout);

}  // namespace syntropy
