// Discarding: a store forgets all its rows, as if they had never been here. This is not a deletion, of
// which other sites would hear. It is for a store in no shard that is about to join a group of sites.
//
// Thread safety: nothing else may read or write the keyspace meanwhile.
#pragma once

#include "storage/base/status.h"

namespace syntropy {

class Keyspace;

/// Removes all rows for good, with their flush stamps, purge watermark, counts and expiry. Durable as
/// any write. After an error of the engine, or a crash, some rows are left: call it again.
Status discard_rows(Keyspace& keyspace);

/// discard_rows() that keeps the libraries of functions. Nothing else may
/// write meanwhile. Errors are the engine's.
Status discard_keys(Keyspace& keyspace);

}  // namespace syntropy
