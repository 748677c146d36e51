// SkipPointers: where four elements of a collection's row begin, which cut the row into five sections.
// A search by name walks one section instead of the row. Most of a walk's time is a wait for memory.
//
// They are derived, and never stored or sent. They fit into one number, which the row's block keeps
// (RowBlock::memo()). An edit moves them along. Edits also make the sections uneven, so the pointers
// count these, and are *worn* after a quarter as many as the row has elements.
//
// Invariant: each pointer is the offset of an element among the row's elements, or their end.
//
// Thread safety: a value.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "storage/base/splice.h"

namespace syntropy {

class SkipPointers {
 public:
  // Of the elements. A short row gets no pointers, and none can name an offset beyond the most.
  static constexpr size_t kMinBytes = 2048;
  static constexpr size_t kMaxBytes = (size_t{1} << 14) - 1;
  static constexpr uint32_t kMinElements = 16;

  /// None: every search begins at the first element.
  SkipPointers() = default;
  /// `number` is from number(), of the same elements.
  explicit SkipPointers(uint64_t number) : number_(number) {}
  /// Walks the `count` elements of a checked row, which suits().
  SkipPointers(std::string_view elements, uint32_t count);

  static bool suits(std::string_view elements, uint32_t count) {
    return elements.size() >= kMinBytes && elements.size() <= kMaxBytes && count >= kMinElements;
  }

  /// nullopt: there are none.
  std::optional<uint64_t> number() const {
    return number_ != 0 ? std::optional(number_) : std::nullopt;
  }
  bool is_worn(uint32_t count) const;

  /// The offset at which to search `elements` for the name: all names before it are below that one.
  size_t start_for(std::string_view elements, std::string_view name) const;
  /// The pointers of the row after an edit, or none. The splices are those of a RowTaker
  /// (collection_edit.h).
  SkipPointers after(Splices splices) const;

 private:
  size_t pointer(size_t i) const;
  uint64_t edits() const;

  uint64_t number_ = 0;  // the four pointers from the lowest bits on, ascending; then the edits
};

}  // namespace syntropy
