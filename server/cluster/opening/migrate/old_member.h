// The first start of a member whose shard has sent rows, and not the write-ahead log, as versions 1.x did.
//
// Such a store has its position in meta records (replication/migrate/old_history.h), and that position names a log
// which no longer exists. The store's write-ahead log starts over there, under lineage ids that no other store has.
// So the members elect the one that had most of the old log, and a witness's mark still holds. The others share no
// lineage with that one, and install a snapshot. They must, because each member has built its own indexes.
//
//   what the store had                      what it gets
//   no history                              an empty history: it has never had a copy
//   any row owed, as after a salvage        StateStore::disown_log()
//   a merge that had not ended              the same
//   a copy that had not ended               its position, and it is installing: it votes, and is not elected
//   else                                    its position
//
// Invariant: the records stay until StateStore knows that this has ended. So after a kill, the next start repeats it.
//
// Thread safety: one thread, before a keyspace is opened on the store.
#pragma once

#include "storage/base/random.h"
#include "storage/base/status.h"
#include "storage/engine/engine.h"

namespace syntropy {

/// The engine's log is a follower. Nothing happens to any other store than such a member's. Errors are the
/// engine's, or kCorruption.
Status migrate_old_member(Engine& engine, Random& random);

}  // namespace syntropy
