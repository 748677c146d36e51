#include "server/execution/key_positions.h"

namespace syntropy {

std::vector<KeySpecPart> key_spec_parts(const KeySpec& keys) {
  if (keys.streams_from != 0) return {{keys.streams_from, -1, 1, keys.flags, false, true}};
  std::vector<KeySpecPart> parts;
  if (keys.first == 0 && keys.count_at == 0) return parts;
  std::string_view flags = keys.flags;
  int index = keys.first;
  for (size_t bar = flags.find('|'); bar != flags.npos; bar = flags.find('|')) {
    parts.push_back({index, 0, 1, flags.substr(0, bar)});
    flags.remove_prefix(bar + 1);
    index += keys.step;
  }
  if (keys.count_at != 0) {
    parts.push_back({keys.count_at, 0, keys.count_step, flags, true});
    return parts;
  }
  const int last = keys.last < 0 ? keys.last : keys.last - index;
  parts.push_back({index, last, keys.step, flags});
  return parts;
}

size_t count_words(std::string_view words) {
  size_t count = 0;
  for_each_word(words, [&](std::string_view) { ++count; });
  return count;
}

}  // namespace syntropy
