// Holds the part records of a store against its rows (storage/keyspace/large/parts.h has the invariants), so
// that the counts and the directories of large values are proved. Changes nothing.
//
// Thread safety: any thread. Reads the disk.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

#include "storage/keyspace/commit/row_changes.h"
#include "storage/row/part.h"

namespace syntropy {

/// Takes a value that is wrong, and a sentence that says how.
using PartProblems = std::function<void(const PartOwner& owner, const std::string& what)>;

/// Checks the slots from `first_slot` to `last_slot` in the engine and snapshot that `coverage` names.
/// Memory: some bytes for each value in parts. Errors are the engine's.
Status check_parts(const RowCoverage& coverage, uint16_t first_slot, uint16_t last_slot,
                   const PartProblems& problem);

}  // namespace syntropy
