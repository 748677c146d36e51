// What a primary adds when it merges an element of a stream (storage/row/stream_elements.h) that was written
// apart. Replicas get the result through the log.
//
//   1. A group, and the meta element, keep the value that is ahead, even if the other one is newer. Of a
//      group that two sites have made, the one with the earlier start stays.
//   2. If a group has passed an entry, and nothing shows that it was delivered, the entry is *late*.
//      XREADGROUP hands out late entries first.
//   3. An acknowledgement wins over a newer delivery, unless the group was set anew in between, or XCLAIM forced it.
//
// The rules are for parts. So RowMerger spreads a stream in one row that meets other rows of that stream.
//
// Rows come in any order, so each rule is applied by whichever of its rows comes last. It is done at once,
// because the tombstones that show acknowledgements are purged later. What is written has the version of
// its cause, or the next one. So a DEL that is still on its way kills both.
//
// Thread safety: as the tick, which has begun to write.
#pragma once

#include "storage/keyspace/tick_store.h"

namespace syntropy {

/// `theirs` has been merged into `ours` at that part. An absent row is a tombstone without a version.
/// True if more was written. Reads the disk whatever the tier.
bool finish_stream_merge(TickStore& store, const RowKeyView& part, const RowView& ours,
                         const RowView& theirs);

}  // namespace syntropy
