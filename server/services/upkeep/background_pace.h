// The pace of spools, which write much in the background.
//
// Thread safety: any thread that may wait, and doesn't hold the keyspace's lock.
#pragma once

#include "storage/keyspace/keyspace.h"

namespace syntropy {

/// Call it before each commit. It waits, for 100 ms at most, while the write-back, the shard's majority or an
/// archiver is behind. Otherwise the engine would delay the commit under the lock, and all clients with it.
void pace_background_write(Keyspace& keyspace);

/// The same before a step of the SpoolApplier. It also waits while the last steps are on their way to a
/// replica.
void pace_spool_step(Keyspace& keyspace);

}  // namespace syntropy
