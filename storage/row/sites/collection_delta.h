// A delta: a collection in one row, without elements that its receiver is known to have had. So a change
// of one field costs that field on the way to another site.
//
// A delta has the form of a collection, with the head of the whole row. It must not be merged as it is,
// because its head says that what is missing was deleted. The receiver first puts its own copies of those
// elements back. Dead and expiring elements are never left out, because a row drops them without a trace.
//
// A link makes its deltas of the log's element patches (storage/row/changes/element_patch.h). It ships the
// log in order, so its receiver has had the elements that a patch doesn't name. Where that may not hold, the
// commit has put those elements into the patch, unchanged.
//
// Thread safety: values and pure functions.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "storage/row/collection.h"

namespace syntropy {

/// Names a row between sites. Never 0.
uint64_t hash_of_row(std::string_view row_key, std::string_view row_value);

/// Whether a receiver has had that write.
using IsKnownWrite = std::function<bool(Version)>;

/// `changes` have led to the checked collection `row`, and ascend by name. Adds the elements of `row` that
/// a delta can't leave out: those that are dead or expire, and those with a write that isn't known. With an
/// empty `is_known`, all writes are. False: the changes drop an element that the receiver would put back.
bool extend_for_delta(const RowView& row, const IsKnownWrite& is_known,
                      std::vector<ElementPair>* changes);

/// Makes one delta of successive patches of a row. Their changes have passed extend_for_delta().
class DeltaBuilder {
 public:
  /// `patch` must outlive this. False: it must begin a new delta, and this one is as it was.
  bool add(std::string_view patch);
  bool empty() const { return last_patch_.empty(); }
  /// The encoded delta, without the elements whose writes are all known. Not if empty().
  std::string finish(const IsKnownWrite& is_known) const;

 private:
  std::string_view last_patch_;
  std::vector<ElementView> elements_;  // ascending by name
};

struct ExpandedDelta {
  std::string row;  // encoded; merging it into the stored row has the effect of the whole row
  /// The stored row has nothing that the sender's had not seen. So `row` must be the sender's row.
  bool is_exact = false;
};

/// Both are checked. `stored` is unset if the key has no row.
ExpandedDelta expand_delta(const RowView& delta, const std::optional<RowView>& stored);

}  // namespace syntropy
