// How long the longer random tests run.
//
// Thread safety: any thread.
#pragma once

#include <cstdint>
#include <cstdlib>

namespace syntropy::testing {

/// n where the environment says SYNTROPY_SOAK=<n>, else `usual`.
inline uint64_t soak_rounds(uint64_t usual) {
  const char* soak = std::getenv("SYNTROPY_SOAK");
  return soak == nullptr ? usual : std::strtoull(soak, nullptr, 10);
}

/// How many of `seeds` this run does: all, or a fifth in a plain `tools/test`, which is a quick run.
inline uint64_t quick_share(uint64_t seeds) {
  return std::getenv("SYNTROPY_QUICK") == nullptr ? seeds : (seeds + 4) / 5;
}

}  // namespace syntropy::testing
