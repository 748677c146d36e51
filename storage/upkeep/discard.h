// Discarding: a store forgets all its rows, as if they had never been here. This is not a deletion, of
// which other nodes would hear. It is for a node that is about to follow a primary with unrelated data.
//
// Thread safety: nothing else may read or write the keyspace meanwhile.
#pragma once

#include "storage/base/hlc.h"
#include "storage/base/status.h"

namespace syntropy {

class Keyspace;

/// Removes all rows for good, with their flush stamps, purge watermark, counts and expiry. Durable as
/// any write. After an error of the engine, or a crash, some rows are left: call it again.
Status discard_rows(Keyspace& keyspace);

/// For a replica that has discarded uncommitted writes: its purge watermark is at
/// most `stamp`, its primary's, from here on. Errors are the engine's.
Status lower_purge_watermark(Keyspace& keyspace, HlcStamp stamp);

/// discard_rows() for a writer without replicas, which keeps its libraries of functions. Nothing else may
/// write meanwhile. Errors are the engine's.
Status discard_keys(Keyspace& keyspace);

}  // namespace syntropy
