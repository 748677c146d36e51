#include "storage/base/splice.h"

#include <algorithm>
#include <cassert>
#include <cstring>

namespace syntropy {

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

// Behind each splice lies a stretch that stays. Those that move left go first, from the left. Then
// those that move right go, from the right. So none overwrites a stretch that has yet to move.
void splice_in_place(char* value, size_t bytes, Splices splices) {
  const auto growth = [&](size_t i) {
    return std::ssize(splices[i].added) - static_cast<ptrdiff_t>(splices[i].dropped);
  };
  const auto move_stretch = [&](size_t i, ptrdiff_t shift) {
    const size_t begin = splices[i].offset + splices[i].dropped;
    const size_t end = i + 1 < splices.size() ? splices[i + 1].offset : bytes;
    std::memmove(value + begin + shift, value + begin, end - begin);
  };
  ptrdiff_t shift = 0;
  for (size_t i = 0; i < splices.size(); ++i) {
    shift += growth(i);
    if (shift < 0) move_stretch(i, shift);
  }
  for (size_t i = splices.size(); i-- > 0;) {
    if (shift > 0) move_stretch(i, shift);
    shift -= growth(i);
    splices[i].added.copy(value + splices[i].offset + shift, splices[i].added.size());
  }
}

}  // namespace syntropy
