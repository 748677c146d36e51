// The other nodes that may hold rows of a primary's shard. Those are its replicas, and a primary
// that was replaced and isn't back yet. A slot move and a site's purge must wait for all of them.
//
// Thread safety: belongs to the thread of the membership. No I/O.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "membership/membership.h"

namespace syntropy {

/// Without witnesses. Nullopt: this node is cut off or has only begun to listen, and may not know them all.
std::optional<std::vector<NodeId>> others_of_shard(const Membership& membership, TimeMs now);

/// Why this primary doesn't ship its log to that node. Empty: it does.
std::string refusal_of(const Membership& membership, const NodeId& replica);

}  // namespace syntropy
