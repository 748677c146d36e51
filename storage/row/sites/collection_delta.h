// A delta: a collection in one row, without elements that its receiver is known to have had. So a change
// of one field costs that field on the way to another site.
//
// A delta has the form of a collection, with the head of the whole row. It must not be merged as it is,
// because its head says that what is missing was deleted. The receiver first puts its own copies of those
// elements back. Dead and expiring elements are never left out, because a row drops them without a trace.
//
// Thread safety: pure functions.
#pragma once

#include <functional>
#include <optional>
#include <string>

#include "storage/row/row.h"

namespace syntropy {

/// The encoded delta of a checked collection. `is_known` says whether the receiver has had a write.
/// Unset: it would save less than half of the row.
std::optional<std::string> make_delta(const RowView& row,
                                      const std::function<bool(Version)>& is_known);

struct ExpandedDelta {
  std::string row;  // encoded; merging it into the stored row has the effect of the whole row
  /// The stored row has nothing that the sender's had not seen. So `row` must be the sender's row.
  bool is_exact = false;
};

/// Both are checked. `stored` is unset if the key has no row.
ExpandedDelta expand_delta(const RowView& delta, const std::optional<RowView>& stored);

}  // namespace syntropy
