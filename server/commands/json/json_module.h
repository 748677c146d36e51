// Clients look for RedisJSON among the modules before they use its commands. So it is listed as one.
#pragma once

#include <cstdint>
#include <string_view>

namespace syntropy {

inline constexpr std::string_view kJsonModuleName = "ReJSON";
/// RedisJSON 8.8.0, whose answers the commands give.
inline constexpr int64_t kJsonModuleVersion = 80800;

}  // namespace syntropy
