#include "storage/base/splices/splice.h"

#include <algorithm>
#include <cassert>
#include <cstring>

namespace syntropy {
namespace {

struct Stretch {
  size_t offset;
  size_t bytes;
};

// What stays before splice `i`. For splices.size(), that is the rest of the value.
Stretch stretch_before(size_t i, size_t value_bytes, Splices splices) {
  const size_t begin = i == 0 ? 0 : splices[i - 1].offset + splices[i - 1].dropped;
  return {begin, (i < splices.size() ? splices[i].offset : value_bytes) - begin};
}

ptrdiff_t growth_by(const Splice& splice) {
  return std::ssize(splice.added) - static_cast<ptrdiff_t>(splice.dropped);
}

}  // namespace

size_t spliced_bytes(size_t bytes, Splices splices) {
  size_t after = bytes;
  size_t end = 0;
  for (const Splice& splice : splices) {
    assert(splice.offset >= end && splice.offset + splice.dropped <= bytes);
    end = splice.offset + splice.dropped;
    after = after - splice.dropped + splice.added.size();
  }
  return after;
}

void write_spliced(std::string_view before, Splices splices, std::span<char> room) {
  for_each_stretch(before, splices, [&room](std::string_view bytes) {
    room = room.subspan(bytes.copy(room.data(), room.size()));
  });
  assert(room.empty());
}

// Before each splice and behind the last one lies a stretch that stays. Those that move left go first,
// from the left. Then those that move right go, from the right. So none overwrites a stretch that has yet
// to move.
void splice_in_place(char* value, size_t bytes, Splices splices, ptrdiff_t slide) {
  const auto move_stretch = [&](size_t i, ptrdiff_t shift) {
    const Stretch stretch = stretch_before(i, bytes, splices);
    if (stretch.bytes == 0) return;
    std::memmove(value + stretch.offset + shift, value + stretch.offset, stretch.bytes);
  };
  ptrdiff_t shift = slide;
  if (shift < 0) move_stretch(0, shift);
  for (size_t i = 0; i < splices.size(); ++i) {
    shift += growth_by(splices[i]);
    if (shift < 0) move_stretch(i + 1, shift);
  }
  for (size_t i = splices.size(); i-- > 0;) {
    if (shift > 0) move_stretch(i + 1, shift);
    shift -= growth_by(splices[i]);
    splices[i].added.copy(value + splices[i].offset + shift, splices[i].added.size());
  }
  if (shift > 0) move_stretch(0, shift);
}

void splice_string(Splices splices, std::string* value) {
  const size_t before = value->size();
  const size_t after = spliced_bytes(before, splices);
  value->resize(std::max(before, after));
  splice_in_place(value->data(), before, splices);
  value->resize(after);
}

size_t longest_stretch(size_t bytes, Splices splices) {
  size_t longest = 0;
  for (size_t i = 0; i <= splices.size(); ++i)
    longest = std::max(longest, stretch_before(i, bytes, splices).bytes);
  return longest;
}

ptrdiff_t cheapest_slide(size_t bytes, Splices splices) {
  size_t longest = stretch_before(0, bytes, splices).bytes;
  ptrdiff_t cheapest = 0;
  ptrdiff_t growth = 0;
  for (size_t i = 0; i < splices.size(); ++i) {
    growth += growth_by(splices[i]);
    const size_t length = stretch_before(i + 1, bytes, splices).bytes;
    if (length <= longest) continue;
    longest = length;
    cheapest = -growth;
  }
  return cheapest;
}

}  // namespace syntropy
