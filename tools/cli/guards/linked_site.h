// Keeps `repair`, `follow` and `import` from overwriting the keys of a linked site (docs/sites.md).
//
// A copied value is a new write at the site, and the merge adds to it what the other sites have done
// meanwhile. If the value holds those changes already, they count twice, at all sites. With `stock` at
// 100, and 5 and 7 taken apart, a copy of the 95 ends as 90 and not as 88.
//
// Thread safety: no shared state.
#pragma once

#include <string_view>

#include "server/protocol/client/node_connection.h"

namespace syntropy {

/// Whether the server is a node of a site, also of an edge or a retired site. False for any server
/// that isn't Syntropy. kInvalidArgument: it is Syntropy, and won't tell this user. Other errors are
/// those of NodeConnection.
Result<bool> is_linked_site(const NodeAddress& address);

/// The kInvalidArgument that refuses the site `name`, and says how sites are repaired.
Status linked_site_refusal(std::string_view name);

/// linked_site_refusal() if the server is a site, or an error of is_linked_site().
Status check_not_linked_site(const NodeAddress& address);

}  // namespace syntropy
