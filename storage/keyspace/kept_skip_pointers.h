// The skip pointers of a collection's row: made when it is first searched, and kept with its block.
//
// Thread safety: any thread.
#pragma once

#include "storage/base/row_block.h"
#include "storage/row/skip_pointers.h"

namespace syntropy {

/// `elements`: the `count` ones of the checked row in `block`. None if the block is null, or the row
/// doesn't suit.
inline SkipPointers kept_skip_pointers(const RowBlock* block, std::string_view elements,
                                       uint32_t count) {
  if (block == nullptr || !SkipPointers::suits(elements, count)) return {};
  if (const std::optional<uint64_t> memo = block->memo()) {
    if (const SkipPointers kept(*memo); !kept.is_worn(count)) return kept;
  }
  const SkipPointers made(elements, count);
  block->set_memo(made.number());
  return made;
}

}  // namespace syntropy
