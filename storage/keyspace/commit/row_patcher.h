// RowPatcher: writes what a commit has made of a row as a patch, for a site's log and the archive.
//
//   row            its patch has
//   a collection   the changed elements (storage/row/changes/element_patch.h)
//   any other      ranges of bytes (storage/engine/wal/value_patch.h)
//
// The caller decides whether the reader will have the patch's base.
//
// Thread safety: none.
#pragma once

#include <cstddef>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "storage/base/row_block.h"
#include "storage/row/collection.h"

namespace syntropy {

/// Whether a patch that leads to this row, which may be partial, is an element patch.
inline bool takes_element_patch(const RowBlock& row) {
  return is_collection(peek_kind(row.leading_bytes()));
}

class RowPatcher {
 public:
  /// May add to the changed elements of a collection, which ascend by name. False: there is to be no patch.
  using ExtendChanges = std::function<bool(std::vector<ElementPair>* changes)>;

  /// Appends the patch from `base` to `row` to patches(), and returns its size. nullopt: there is no patch
  /// of at most `max_bytes`. `base` is neither partial nor a ghost. If `row` is partial, it splices `base`.
  std::optional<size_t> add(const RowBlock& base, const RowBlock& row, size_t max_bytes,
                            const ExtendChanges& extend = {});
  /// All patches since clear(), one after the other. Valid until the next change.
  std::string_view patches() const { return std::string_view(room_).substr(0, used_); }
  void clear();

 private:
  std::optional<size_t> write_elements(const RowBlock& base, const RowBlock& row, size_t max_bytes,
                                       const ExtendChanges& extend);
  std::optional<size_t> write_ranges(const RowBlock& base, const RowBlock& row);
  char* room_for(size_t bytes);

  std::vector<ElementPair> elements_;  // of the row at hand
  std::string room_;                   // begins with the patches
  size_t used_ = 0;                    // bytes of the room
};

}  // namespace syntropy
