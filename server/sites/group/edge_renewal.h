// How an edge gets a new key or other prefixes. Its hub refuses the link, and sends a *renewal*: the list
// that an invitation would have now. The edge stores it in one commit, and dials again.
//
// A prefix that it writes is never taken away, because it may hold writes that the hub lacks. What becomes of
// its keys is in storage/merge/sites/edge_scope.h.
//
// Thread safety: pure functions, and as the tick.
#pragma once

#include <optional>
#include <string_view>

#include "server/sites/link_message.h"
#include "storage/keyspace/tick.h"

namespace syntropy {

/// At the hub: gives the edge these prefixes. kInvalidArgument says why that can't be.
Status rescope_edge(SiteList* list, std::string_view name, const KeyScope& scope, uint64_t wall_ms);

/// At the hub: refuses the edge if what it has said of itself is outdated, or newer than `list`.
std::optional<LinkRefusal> check_renewal(const SiteList& list, const Site& claimed);

/// At the edge, in a tick as for write_site_list(). `is_alone`: it has no cluster.
/// kInvalidArgument: it can't take the renewal until an operator acts.
Status take_renewal(Tick& tick, const SiteList& present, std::string_view renewal, bool is_alone,
                    uint64_t wall_ms);

}  // namespace syntropy
