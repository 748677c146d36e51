#include "server/execution/key_positions.h"

#include "storage/base/text.h"
#include "storage/row/counter.h"

namespace syntropy {
namespace {

bool has_argument(std::span<const std::string_view> args, size_t from, std::string_view name) {
  for (size_t i = from; i < args.size(); ++i) {
    if (equals_ignoring_case(args[i], name)) return true;
  }
  return false;
}

/// True when a BITFIELD request has only GETs.
bool bitfield_only_reads(std::span<const std::string_view> args) {
  size_t at = 2;
  while (at < args.size()) {
    const size_t left = args.size() - at - 1;
    if (equals_ignoring_case(args[at], "get") && left >= 2) {
      at += 3;
    } else if (equals_ignoring_case(args[at], "overflow") && left >= 1) {
      at += 2;
    } else {
      return false;
    }
  }
  return true;
}

/// What a request does to a key, where that depends on its arguments ("variable_flags").
std::string_view flags_in_request(const CommandSpec& spec, std::span<const std::string_view> args,
                                  std::string_view flags) {
  if (spec.name == "set") {
    for (const std::string_view reading : {"get", "ifeq", "ifne", "ifdeq", "ifdne"}) {
      if (has_argument(args, 3, reading)) return "RW access update";
    }
    return "OW update";
  }
  if (spec.name == "delex") return args.size() > 2 ? "RW access delete" : "RM delete";
  if (spec.name == "bitfield") return bitfield_only_reads(args) ? "RO access" : "RW access update";
  return flags;
}

}  // namespace

std::vector<RequestedKey> requested_keys(const CommandSpec& spec,
                                         std::span<const std::string_view> args) {
  std::vector<RequestedKey> keys;
  const std::vector<KeySpecPart> parts = key_spec_parts(spec.keys);
  for (const size_t at : key_positions(spec, args)) {
    // The last part that begins at this key or before it.
    std::string_view flags = spec.keys.flags;
    for (const KeySpecPart& part : parts) {
      if (static_cast<size_t>(part.index) <= at) flags = part.flags;
    }
    // What STORE names.
    if (spec.find_keys != nullptr && spec.keys.last == 1 && at > 1) flags = "OW update";
    keys.push_back({args[at], flags_in_request(spec, args, flags)});
  }
  return keys;
}

std::vector<size_t> key_positions(const CommandSpec& spec, std::span<const std::string_view> args) {
  std::vector<size_t> positions;
  if (spec.find_keys != nullptr) {
    if (!spec.find_keys(args, &positions)) positions.clear();
    return positions;
  }
  const auto argc = static_cast<int64_t>(args.size());
  if (spec.keys.count_at != 0 && arity_allows(spec, args.size())) {
    const auto count_at = static_cast<size_t>(spec.keys.count_at);
    const int64_t count = parse_integer(args[count_at]).value_or(0);
    const int64_t step = spec.keys.count_step;
    if (count < 1 || count > (argc - spec.keys.count_at - 1) / step) return positions;
    if (spec.keys.first != 0) positions.push_back(static_cast<size_t>(spec.keys.first));
    for (int64_t i = 0; i < count; ++i)
      positions.push_back(count_at + 1 + static_cast<size_t>(i * step));
    return positions;
  }
  if (spec.keys.first == 0 || !arity_allows(spec, args.size())) return positions;
  const int64_t last = spec.keys.last < 0 ? argc + spec.keys.last : spec.keys.last;
  for (int64_t at = spec.keys.first; at <= last && at < argc; at += spec.keys.step) {
    positions.push_back(static_cast<size_t>(at));
  }
  return positions;
}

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
