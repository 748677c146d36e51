// The marks of rows whose patch chains have lost their bases in a damaged file. The engine can't give such a
// row's value. But the trees must have its mark, or the mender would not know which row to ask other nodes for.
//
// Two places may still know it. The row's next change in the log carries that mark. And if there is no next
// change yet, the row cache of a writer may still have the row.
//
// Thread safety: any thread that may wait for the disk. It takes no lock that a commit holds for long.
#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include "merkle/row_mark.h"
#include "storage/keyspace/keyspace.h"

namespace syntropy {

/// A MarkRecovery (pending_segments.h). Unless `numbers` is empty, the keyspace's engine has a log, and all
/// later segments of it are read.
std::vector<RowMark> recover_marks(Keyspace& keyspace, uint64_t segment,
                                   std::span<const uint32_t> numbers);

}  // namespace syntropy
