// An element patch: what a commit has made of a collection in one row, for a reader that has the row as it
// was before, the *base*.
//
//   patch  := head change*                                        ascending by name
//   head   := the new row up to its first element                 (collection.h)
//   change := name_bytes:varint32 value_bytes:varint32 name value
//
// A value is the element's new row, which may be a tombstone. An empty value drops the element. Elements
// that no change names stay as they are. So a patch holds results, and applying it needs no clock, no
// watermark and no rule of the writer's.
//
// Check: the hash `f` = `v` of stamp 3 and writer 2 loses `f` and gets `g` = `w` at stamp 4 by
//   0103 0400000000000000 0200000000000000 01000000 01000000 00
//   01 00 66   01 13 67 0101 0400000000000000 0200000000000000 77
//
// Thread safety: values and pure functions.
#pragma once

#include <cstddef>
#include <span>
#include <string_view>
#include <vector>

#include "storage/base/status.h"
#include "storage/row/collection.h"
#include "storage/row/collection_edit.h"

namespace syntropy {

/// Whether a patch can lead from one row to the other. Needs only their heads.
inline bool may_patch_elements(const RowView& base, const RowView& row) {
  return is_collection(row.kind) && base.kind == row.kind && !is_spread(base) && !is_spread(row);
}

/// A patch to be written. It owns nothing.
struct ElementPatch {
  std::string_view head;                  // encoded
  std::span<const ElementPair> elements;  // ascending by name; only `after` is written

  size_t bytes() const;
  /// `room` has bytes().
  void write(char* room) const;
};

/// The changes of a well-formed patch. They point into it.
std::vector<ElementView> changes_of(std::string_view patch);

/// Applies a patch, which may be any bytes, to a checked row. `take` and `index` are as in
/// edit_collection(), but there is a new row even if no element has changed. `take` gets only a row that
/// is sure to be well-formed. The caller must check a row in the result: of a base whose elements
/// expire, for example, or of a collection that was cleared.
/// kCorruption: the patch is ill-formed. kNotFound: it is of another base, as its counts show.
Result<EditedCollection> patch_collection(const RowView& base, std::string_view patch,
                                          const RowTaker& take = {},
                                          const ElementIndex& index = {});

}  // namespace syntropy
