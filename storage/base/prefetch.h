// Asks the processor for a line of its cache, without waiting for it. The address need not be valid.
//
// Use these functions, and not the compiler's builtin. GCC takes a function that only prefetches for one
// without effect, and drops the calls to it. The empty `asm` is an effect.
//
// Thread safety: any thread.
#pragma once

#include <cstddef>

namespace syntropy {

inline constexpr size_t kCacheLineBytes = 64;

inline void prefetch_line(const void* address) {
  __builtin_prefetch(address);
  asm volatile("");
}

inline void prefetch_line_to_write(const void* address) {
  __builtin_prefetch(address, 1);
  asm volatile("");
}

}  // namespace syntropy
