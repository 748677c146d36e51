// Where the keys of a command and of a request are, and what a request does to each.
//
// Thread safety: pure functions.
#pragma once

#include <span>
#include <string_view>
#include <vector>

#include "server/execution/command.h"

namespace syntropy {

/// The positions of the key arguments in a request of that command, ascending; none when the
/// arguments are bad. `args` is the whole request, with the container's name for a subcommand.
std::vector<size_t> key_positions(const CommandSpec& spec, std::span<const std::string_view> args);

/// The same without a vector, where the positions are regular.
template <class Visit>
void for_each_key(const CommandSpec& spec, std::span<const std::string_view> args,
                  const Visit& visit) {
  if (spec.find_keys != nullptr || spec.keys.count_at != 0) {
    for (const size_t at : key_positions(spec, args)) visit(args[at]);
    return;
  }
  const auto argc = static_cast<int64_t>(args.size());
  if (spec.keys.first == 0 || !arity_allows(spec, args.size())) return;
  const int64_t last = spec.keys.last < 0 ? argc + spec.keys.last : spec.keys.last;
  for (int64_t at = spec.keys.first; at <= last && at < argc; at += spec.keys.step) {
    visit(args[static_cast<size_t>(at)]);
  }
}

struct RequestedKey {
  std::string_view name;   // points into the request
  std::string_view flags;  // as in KeySpec
};

/// Empty if the arguments are bad.
std::vector<RequestedKey> requested_keys(const CommandSpec& spec,
                                         std::span<const std::string_view> args);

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
