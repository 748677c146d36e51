// What a commit changes of the sizes of keys (storage/keyspace/size_ledger.h).
//
// Thread safety: as the tick.
#pragma once

#include <cstdint>
#include <string_view>

#include "storage/keyspace/size_ledger.h"
#include "storage/keyspace/tick_store.h"

namespace syntropy {

class Parts;

/// Tells a value in parts from the others of its database.
uint64_t id_of_value(const PartOwner& owner);

/// What a row takes.
inline int64_t size_of_row(std::string_view row_key, std::string_view value) {
  return static_cast<int64_t>(row_key.size() + value.size());
}
/// The block may be partial.
inline int64_t size_of_row(const RowRef& row) {
  return static_cast<int64_t>(row->key().size() + row->value_bytes());
}

/// Adds `part`, which may be empty, if `parts` list it. `flushed` is the flush stamp of its database.
void add_if_listed(const Parts& parts, HlcStamp flushed, const RowRef& part, PartSizes* sum);

/// After KeyCounts::measure() and before the write. May read the disk; if that fails, the result is
/// `unknown`.
SizeChanges measure_size_changes(TickStore& store);

}  // namespace syntropy
