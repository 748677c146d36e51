// A search among sorted things that lie far apart in memory. A binary search would wait for each probe
// in turn. Here each round probes several things, so that the waits for their memory overlap.
//
// Thread safety: a pure function.
#pragma once

#include <algorithm>
#include <cstdint>

namespace syntropy {

/// The first number below `count` for which `is_below(number)` is false; `count` if there is none. It must
/// be true for all lower numbers and for no higher one. `prefetch(number)` announces each probe.
template <uint32_t Sections, typename Prefetch, typename IsBelow>
uint32_t sectioned_search(uint32_t count, Prefetch prefetch, IsBelow is_below) {
  static_assert(Sections >= 2);
  uint32_t low = 0;
  for (uint32_t high = count; low < high;) {
    const uint32_t step = (high - low + Sections - 1) / Sections;
    for (uint32_t probe = low + step - 1; probe < high; probe += step) prefetch(probe);
    while (low + step <= high && is_below(low + step - 1)) low += step;
    high = std::min(high, low + step - 1);
  }
  return low;
}

}  // namespace syntropy
