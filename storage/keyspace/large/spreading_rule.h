// The spreading rule: whether a collection is written as one row, or is spread into parts. Commands and
// repairs both ask it. docs/internals/large-values.md has the cases.
//
// A collection is not spread while it is within PartLimits::fits_row(). A standalone store may also keep
// a larger one in a *wide row*. A store with copies spreads every stream (KindEntry::merges_in_parts).
// A spread collection stays spread, however small it becomes.
//
// Thread safety: the caller holds the keyspace's lock exclusively.
#pragma once

#include <cstddef>
#include <optional>

#include "storage/keyspace/shared_state.h"
#include "storage/keyspace/tick_rows.h"
#include "storage/row/row.h"

namespace syntropy {

/// Of a collection as one row.
struct CollectionShape {
  RowKind kind;
  size_t elements;  // dead ones too
  size_t bytes;
};

/// Whether a collection of that shape is to be one row at `at`, the known place of its key's first row.
/// `present`: the checked row there, if the collection continues it. That row is not spread.
bool is_one_row(const SharedState& shared, const RowPlace& at, const CollectionShape& shape,
                const std::optional<RowView>& present);

}  // namespace syntropy
