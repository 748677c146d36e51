// The option `seeds`, and the defaults that it, `replica-set` and `machine` change.
//
//   seeds := seed (("," | " ")+ seed)*
//   seed  := host [":" port] ["@" bus-port]        an IPv6 address with a port stands in brackets
//
// Thread safety: pure functions.
#pragma once

#include <functional>
#include <string_view>
#include <vector>

#include "membership/formation/seed.h"
#include "server/config/config.h"
#include "storage/base/status.h"

namespace syntropy {

inline constexpr size_t kMaxSeeds = 256;

/// A seed without a port, or with that of `own`, has the ports of `own`. Any other bus port is
/// kClusterPortDistance above its port. kInvalidArgument names the seed.
Result<std::vector<Seed>> parse_seeds(std::string_view text, const Config& own);

/// Gives each option that is not `is_named` the default for such a node.
void apply_declared_defaults(Config& config, const std::function<bool(std::string_view)>& is_named);

}  // namespace syntropy
