// The version of Redis whose replies a node gives. HELLO, INFO and scripts report it, and clients
// decide by it which commands they may use.
//
// Thread safety: constants.
#pragma once

#include <string_view>

namespace syntropy {

inline constexpr std::string_view kRedisVersion = "7.4.7";
/// kRedisVersion with a byte for each of its three numbers.
inline constexpr int kRedisVersionNumber = 0x070407;

}  // namespace syntropy
