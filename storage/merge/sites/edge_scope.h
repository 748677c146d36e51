// What the store of an edge does when it gets other prefixes (docs/sites.md).
//
//   1. Keys that it no longer reads are removed, without tombstones.
//   2. Its own dead rows under a new prefix are removed, or they would delete the hub's keys.
//   3. The slots of new prefixes count as not loaded, so it copies them as when it joined.
//
// Thread safety: as the tick.
#pragma once

#include <optional>
#include <string>

#include "storage/keyspace/tick.h"
#include "storage/row/sites/site_list.h"

namespace syntropy {

/// In a tick as for write_site_list(), which must follow. It reads all rows, and changes those of the databases
/// below that number. Returns a live key of the edge's own under a new prefix, if there is one; then the tick
/// must not be committed. kUnavailable: a long write is under way.
Result<std::optional<std::string>> change_edge_scope(Tick& tick, const KeyScope& before,
                                                     const KeyScope& after, uint32_t databases);

}  // namespace syntropy
