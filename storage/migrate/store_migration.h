// What a store of an older version needs before a keyspace opens it. Rows are never rewritten, because the
// trees hash their bytes: only a node's local records change.
//
// migrate_store() takes these steps. Each may be repeated:
//   1. It erases the records `unit/`, in which versions 1.x logged the transactions of a merging shard.
//   2. It erases the records `replication/received` and `commits`.
//   3. When all that is durable, it records kFormatLevel among the node's own records.
//
// Invariant: a store that has the level has had all steps. So after a kill, the next start goes on.
//
// Thread safety: one thread, before anything else uses the engine.
#pragma once

#include "storage/base/status.h"
#include "storage/engine/engine.h"

namespace syntropy {

/// Brings the store to kFormatLevel; a store that has that level is only read. kInvalidArgument, and nothing
/// is written: a newer version has opened the store. Other errors are the engine's, or kCorruption.
Status migrate_store(Engine& engine);

/// Whether the store has held a value in parts. One that is opened read-only may say so only by the
/// number of an older format. Errors are the engine's.
Result<bool> has_held_parts(Engine& engine);

/// Whether the store was in use, and only with versions up to c26971a, which noted no home. Ask before
/// forget_writer_of_copy() (storage/keyspace/store_home.h). Errors are the engine's.
Result<bool> is_older_than_homes(Engine& engine);

}  // namespace syntropy
