// Clients look for RedisJSON among the modules before they use its commands. So it is listed as one.
#pragma once

#include <cstdint>
#include <string_view>

namespace syntropy {

inline constexpr std::string_view kJsonModuleName = "ReJSON";
/// RedisJSON 2.8.0, which came with Redis 7.4.
inline constexpr int64_t kJsonModuleVersion = 20800;

}  // namespace syntropy
