// The records of a snapshot that are no rows. They are copied by ranges of keys.
//
//   first byte   what                                   which of them are copied
//   80           meta records                           all but the engine's
//   81           the expiry index of keys               those up to the watermark and the overrun; the
//                                                       follower derives the others from its rows
//   82 to 84     index records of large values          those of the slots whose sums differ
//   85           the expiry index of fields             those of the slots whose sums differ
//   86 and on    the watermark of fields, and spools    all
//
// The trees keep each slot's sum over 82 to 84. The records 85 are ordered by time, so both sides sum them up
// for each snapshot.
//
// Thread safety: any thread. The walks may wait for the disk.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "storage/base/slot_ranges.h"
#include "storage/base/status.h"
#include "storage/engine/engine.h"
#include "storage/keyspace/commit/row_changes.h"

namespace syntropy {

/// The keys from `from` on, before `end`.
struct RecordRange {
  std::string from;
  std::string end;

  bool contains(std::string_view key) const { return key >= from && key < end; }
};

/// The records 85.
RecordRange field_expiry_range();
/// The records 82 to 85, cut so that several requests can be in flight.
std::vector<RecordRange> index_ranges();
/// What is copied last, whatever its slot. `primary` says how far the primary has drained its expiry index.
std::vector<RecordRange> closing_ranges(const RowCoverage& primary);

/// Of a record 82 to 85. nullopt for any other key.
std::optional<uint16_t> owning_slot(std::string_view key);
/// What a record 82 to 85 adds to its slot's sum, by exclusive or. nullopt for any other record, and for one
/// that a flush has made void.
std::optional<uint64_t> check_of_record(std::string_view key, std::string_view value,
                                        const RowCoverage& coverage);
/// Whether a request for the records of `slots` includes this key.
bool is_copied_record(std::string_view key, const SlotRanges& slots);

/// The views live until it returns. An error ends the walk.
using RecordVisitor = std::function<Status(std::string_view key, std::string_view value)>;

/// Shows the records in `range` for which is_copied_record() holds, until it has read `max_bytes`. Returns where
/// the next walk begins, which is above `range.from`, and is `range.end` if nothing is left.
/// `snapshot` null: the store as of now. Errors are the engine's and the visitor's.
Result<std::string> walk_copied_records(Engine& engine, const EngineSnapshot* snapshot,
                                        const RecordRange& range, const SlotRanges& slots,
                                        uint64_t max_bytes, const RecordVisitor& visit);

}  // namespace syntropy
