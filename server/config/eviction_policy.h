// EvictionPolicy: the values of `maxmemory-policy` (docs/internals/eviction.md).
#pragma once

#include <array>
#include <cstdint>
#include <string_view>

namespace syntropy {

enum class EvictionPolicy : std::uint8_t {
  kVolatileLru,
  kVolatileLfu,
  kVolatileRandom,
  kVolatileTtl,
  kAllKeysLru,
  kAllKeysLfu,
  kAllKeysRandom,
  kNone,
};

/// By the number of the policy.
inline constexpr std::array<std::string_view, 8> kEvictionPolicyNames = {
    "volatile-lru", "volatile-lfu", "volatile-random", "volatile-ttl",
    "allkeys-lru",  "allkeys-lfu",  "allkeys-random",  "noeviction"};

/// Whether only keys with an expiry are evicted.
constexpr bool is_volatile(EvictionPolicy policy) { return policy <= EvictionPolicy::kVolatileTtl; }

constexpr bool is_lfu(EvictionPolicy policy) {
  return policy == EvictionPolicy::kVolatileLfu || policy == EvictionPolicy::kAllKeysLfu;
}

/// Whether the use of a key protects it.
constexpr bool goes_by_use(EvictionPolicy policy) {
  return is_lfu(policy) || policy == EvictionPolicy::kVolatileLru ||
         policy == EvictionPolicy::kAllKeysLru;
}

}  // namespace syntropy
