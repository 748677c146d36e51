// What EXEC finds out about the keys that its client watches.
//
// Applications take EXEC's nil for proof that somebody has written a watched key. A job queue then drops
// the job as a duplicate. So if this node can't tell, EXEC fails with an error.
//
// Thread safety: as the tick.
#pragma once

#include <span>
#include <string_view>

#include "server/cluster/routing.h"
#include "server/services/clients/transaction.h"

namespace syntropy {

/// EXEC's reply to WatchVerdict::kUnknown.
inline constexpr std::string_view kWatchIsLost =
    "EXECABORT Transaction discarded because of: a watched key has moved to another node since "
    "WATCH, and it is unknown whether it has changed. Begin again with WATCH";

/// The answer counts only if the tick misses no rows. `slots` is null unless the node is in a cluster.
WatchVerdict check_watched(std::span<const WatchedKey> watched, const Routing* slots, Tick& tick);

}  // namespace syntropy
