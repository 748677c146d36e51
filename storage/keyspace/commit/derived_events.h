// What the rows of a commit mean for keys (key_changes.h).
//
// Rows say what has changed, not by which command. So a derived event is the plainest one that has
// this effect: "set" for APPEND, "lrem" for LPOP. Several changes of one commit count as one.
//
// Thread safety: as the tick.
#pragma once

#include "storage/keyspace/tick_store.h"

namespace syntropy {

/// Before the commit, in place of Overlay::join_splices(). A change in place leaves nothing of the old
/// row, so this makes those rows whole that derive_key_changes() will compare or find expired.
void keep_rows_for_events(TickStore& store);

/// Completes TickStore::changes(), after the tick's rows are counted and before they are dropped.
void derive_key_changes(TickStore& store);

}  // namespace syntropy
