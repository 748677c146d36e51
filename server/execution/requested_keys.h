// The keys of a request, and what it does to each.
//
// Thread safety: any thread.
#pragma once

#include <span>
#include <string_view>
#include <vector>

#include "server/execution/command.h"

namespace syntropy {

struct RequestedKey {
  std::string_view name;   // points into the request
  std::string_view flags;  // as in KeySpec
};

/// Empty if the arguments are bad.
std::vector<RequestedKey> requested_keys(const CommandSpec& spec,
                                         std::span<const std::string_view> args);

}  // namespace syntropy
