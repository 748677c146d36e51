// The patch (storage/engine/logged/value_patch.h) from a row's base to what a commit writes.
//
// Thread safety: pure functions.
#pragma once

#include <cassert>
#include <cstddef>
#include <optional>

#include "storage/base/row_block.h"
#include "storage/engine/logged/value_patch.h"
#include "storage/row/kinds.h"
#include "storage/row/row.h"

namespace syntropy {

/// The room that write_row_patch() needs for the row.
inline size_t max_row_patch_bytes(const RowBlock& row) {
  return row.is_partial() ? max_patch_bytes(row.splices()) : row.value_bytes();
}

/// Writes the patch into `room`, and returns its size. nullopt: no patch is shorter than the row. `base` is
/// neither partial nor a ghost. If `row` is partial, it splices `base`.
inline std::optional<size_t> write_row_patch(const RowBlock& base, const RowBlock& row,
                                             char* room) {
  if (row.is_partial()) {
    assert(row.spliced_block() == &base);
    return write_patch(base.value(), row.splices(), room).bytes;
  }
  const bool moves_elements = is_collection(decode_row(row.value())->kind);
  const std::optional<WrittenPatch> patch =
      write_patch(base.value(), row.value(),
                  moves_elements ? PatchSearch::kThorough : PatchSearch::kQuick, room);
  return patch ? std::optional(patch->bytes) : std::nullopt;
}

}  // namespace syntropy
