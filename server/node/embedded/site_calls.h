// The calls of the public API (server/public/syntropy/node.h) that ask about sites.
//
// Thread safety: any thread.
#pragma once

#include <chrono>

#include "server/public/syntropy/node.h"
#include "server/sites/sites.h"

namespace syntropy {

/// Node::sync().
Status sync_site(Sites& sites, std::chrono::milliseconds timeout);
/// Node::site_status().
SiteStatus status_of_site(const Sites& sites);
/// Node::unsent().
Result<UnsentChanges> unsent_of_site(Sites& sites, size_t max_keys);
/// What a Node::ConflictListener is told of the checked rows of LinkEvents::lost.
std::vector<Conflict> conflicts_of(const Site& peer, bool are_own,
                                   const std::vector<SiteRow>& rows);

}  // namespace syntropy
