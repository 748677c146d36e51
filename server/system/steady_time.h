// The time for code that blocks and does its own I/O. A core gets its time as an argument instead.
//
// Thread safety: any thread.
#pragma once

#include <chrono>
#include <cstdint>

namespace syntropy {

/// Milliseconds from any start, never backwards.
inline uint64_t steady_ms() {
  const auto since = std::chrono::steady_clock::now().time_since_epoch();
  return static_cast<uint64_t>(since / std::chrono::milliseconds(1));
}

}  // namespace syntropy
