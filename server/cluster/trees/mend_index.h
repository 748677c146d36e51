// Checks and mends the index records of large values (storage/row/part_records.h), of which the trees have one
// sum for each slot. The sum can't name a wrong record, but it recognizes the right ones among another node's.
//
// Errors are the engine's, or kUnavailable while the slots are stale, unless a function names others.
//
// Thread safety: any thread that may wait for the disk and doesn't hold the keyspace's lock.
#pragma once

#include <cstdint>
#include <functional>
#include <span>
#include <string_view>
#include <vector>

#include "merkle/reconcile_message.h"
#include "storage/base/slot_ranges.h"
#include "storage/base/status.h"

namespace syntropy {

class Keyspace;
class RowTrees;
struct FrozenRows;

/// The views live until the visitor returns.
struct IndexRecord {
  uint16_t slot = 0;
  uint64_t check = 0;  // what it adds to its slot's sum
  std::string_view key;
  std::string_view value;
};
/// Shows the covered index records of the slots whose keys are above `after`, ascending, until `visit` returns
/// false.
Status walk_index_records(const FrozenRows& rows, const SlotRange& range, std::string_view after,
                          const std::function<bool(const IndexRecord& record)>& visit);

/// For another node: about a megabyte of the slot's index records, ascending, with keys above `after`.
/// Empty: none is left.
Result<std::vector<ReconcileRow>> read_slot_index(Keyspace& keyspace, uint16_t slot,
                                                  std::string_view after);

/// Reads only the index records of the slots, around damage, and names the slots whose sums are wrong.
Result<std::vector<uint16_t>> find_wrong_indexes(RowTrees& trees, const SlotRange& range);

/// `theirs` are all index records that another node has in a slot of TreeVerdict::wrong_indexes. Returns how many
/// records it has replaced or erased; Engine::flush() makes that durable.
/// kInvalidArgument: they are not those that the trees miss.
Result<uint64_t> mend_slot_index(RowTrees& trees, uint16_t slot,
                                 std::span<const ReconcileRow> theirs);
/// On a writer, for such a slot: derives its index records anew from its rows, in a commit.
Status rebuild_slot_index(RowTrees& trees, uint16_t slot);

}  // namespace syntropy
