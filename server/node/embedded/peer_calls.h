// What an embedded node does as the client of another node.
//
// Thread safety: as the sessions and pools that are passed in.
#pragma once

#include <cstdint>

#include "server/node/embedded/session_pool.h"
#include "server/public/syntropy/node.h"

namespace syntropy {

/// As Node::compare(). The program carries the messages of RECONCILE between the two nodes.
Result<KeyDifferences> compare_nodes(SessionPool& own, SessionPool& other);
Result<KeyDifferences> compare_nodes(SessionPool& own, const ServerAddress& other);

/// Gives the node the member's secret, unless either has it as an option. Returns the member's bus
/// port. Errors as Node::join().
Result<uint16_t> prepare_join(SessionPool& own, const ServerAddress& member);

}  // namespace syntropy
