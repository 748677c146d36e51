#include "server/execution/requested_keys.h"

#include "server/commands/common/arguments.h"
#include "server/commands/table.h"
#include "server/execution/key_positions.h"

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
  if (spec.name == "set")
    return has_argument(args, 3, "get") || has_argument(args, 3, "ifeq") ? "RW access update"
                                                                         : "OW update";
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

}  // namespace syntropy
