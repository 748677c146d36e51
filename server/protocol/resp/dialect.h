// Dialect: the version of Redis whose replies this process gives, where versions differ. It is the
// option redis-compatibility, and docs/commands.md lists what depends on it. All commands exist in
// every dialect.
//
// Like the command table, it belongs to the process.
//
// Thread safety: any thread.
#pragma once

#include <cstdint>
#include <string_view>

namespace syntropy {

enum class Dialect : uint8_t { kRedis70, kRedis74 };

/// Call it before the first client is served. Until then it is kRedis74.
void set_dialect(Dialect dialect);
Dialect dialect();
inline bool answers_as_redis_7_0() { return dialect() == Dialect::kRedis70; }

/// What HELLO, INFO and scripts tell clients that decide by it which commands they may use.
std::string_view redis_version();
/// The same with a byte for each of its three numbers.
int redis_version_number();

}  // namespace syntropy
