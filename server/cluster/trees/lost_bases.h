// The marks of rows whose patch chains have lost their bases in a damaged file. The engine can't give such a
// row's value. But the trees must have its mark, or the mender would not know which row to ask other nodes for.
//
// Two places may still know it. The row's next change carries that mark. And if there is no next change yet,
// the row cache of a writer may still have the row.
//
// Thread safety: any thread that may wait for the disk. It takes no lock that a commit holds for long.
#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include "server/cluster/trees/pending_segments.h"
#include "storage/keyspace/keyspace.h"

namespace syntropy {

/// A MarkRecovery (pending_segments.h). The keyspace's engine has a log.
std::vector<RowMark> recover_marks(Keyspace& keyspace, const PendingSegments& pending,
                                   uint64_t segment, std::span<const uint32_t> numbers);

}  // namespace syntropy
