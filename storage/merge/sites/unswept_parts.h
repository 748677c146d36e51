// A store that is no site removes the parts of a deleted value in the background (storage/upkeep/part_sweeper.h), and
// its compaction may drop the value's first row before that. Then only the summary knows that those parts are dead.
// Summaries don't travel, so at another site the parts would be alive.
//
// Thread safety: any thread that may wait for the disk.
#pragma once

#include "storage/base/status.h"

namespace syntropy {

class Keyspace;

/// Removes the dead parts that the sweeper has left, in many commits. The store keeps its dead rows already. Nothing
/// happens if it is linked. kUnavailable: this node may not write now, or slots are arriving. Other errors are the engine's.
Status remove_unswept_parts(Keyspace& keyspace);

}  // namespace syntropy
