// The calls of the public API (server/public/syntropy/node.h) that ask about sites.
//
// Thread safety: any thread.
#pragma once

#include <chrono>

#include "server/public/syntropy/node.h"
#include "server/sites/sites.h"

namespace syntropy {

/// Node::sync().
Status sync_site(const Sites& sites, std::chrono::milliseconds timeout);
/// Node::site_status().
SiteStatus status_of_site(const Sites& sites);

}  // namespace syntropy
