// Where exactly the keys of a command are, as COMMAND reports it; and lists of words.
//
// Thread safety: pure functions.
#pragma once

#include <string_view>
#include <vector>

#include "server/execution/command.h"

namespace syntropy {

/// A key specification in the sense of COMMAND INFO: search begins at an index, and from there on
/// every `step`th argument up to `last` is a key.
struct KeySpecPart {
  int index;
  int last;  // from `index` on; negative: from the end of the arguments
  int step;
  std::string_view flags;   // blank-separated, as in KeySpec
  bool counted = false;     // what is at `index` says how many keys follow
  bool of_streams = false;  // as KeySpec::streams_from
};

/// A spec whose flags are joined with '|' describes keys that are used differently: all flags but
/// the last stand for one key each, in order, and the last ones for the remaining keys.
std::vector<KeySpecPart> key_spec_parts(const KeySpec& keys);

/// Calls `visit` with each of the blank-separated words.
template <class Visitor>
void for_each_word(std::string_view words, const Visitor& visit) {
  while (!words.empty()) {
    const size_t end = words.find(' ');
    if (end != 0) visit(words.substr(0, end));
    words.remove_prefix(end == words.npos ? words.size() : end + 1);
  }
}

size_t count_words(std::string_view words);

}  // namespace syntropy
