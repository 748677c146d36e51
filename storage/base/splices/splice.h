// Splice: some bytes of a value give way to others. A list of splices says how a long value changes,
// at a cost that follows the change and not the value.
//
// The splices of a list ascend by their offsets and don't overlap. All offsets count in the old value.
//
// Thread safety: values and pure functions.
#pragma once

#include <cstddef>
#include <span>
#include <string>
#include <string_view>

namespace syntropy {

struct Splice {
  size_t offset = 0;
  size_t dropped = 0;           // bytes of the old value, from `offset` on
  std::string_view added = {};  // not owned
};
using Splices = std::span<const Splice>;

/// How long a value of `bytes` is after the splices.
size_t spliced_bytes(size_t bytes, Splices splices);

/// Shows the new value to `visit`, stretch by stretch.
template <class Visit>
void for_each_stretch(std::string_view before, Splices splices, const Visit& visit) {
  size_t from = 0;
  for (const Splice& splice : splices) {
    visit(before.substr(from, splice.offset - from));
    visit(splice.added);
    from = splice.offset + splice.dropped;
  }
  visit(before.substr(from));
}

/// Fills `room` with the first bytes of the new value, which has at least so many.
void write_spliced(std::string_view before, Splices splices, std::span<char> room);

/// Changes the `bytes` at `value`. The new value begins at `value + slide`. The memory there has room for
/// it, and holds no added bytes. A byte that stays is moved only if its address changes.
void splice_in_place(char* value, size_t bytes, Splices splices, ptrdiff_t slide = 0);

/// Changes the value, which holds no added bytes.
void splice_string(Splices splices, std::string* value);

/// The bytes of the longest stretch that stays.
size_t longest_stretch(size_t bytes, Splices splices);
/// The slide with which splice_in_place() doesn't move that stretch.
ptrdiff_t cheapest_slide(size_t bytes, Splices splices);

}  // namespace syntropy
