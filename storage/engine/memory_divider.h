// MemoryDivider: how much memory the caches of a store get, and which of them.
//
// Between rows and blocks it moves memory to where it would have answered more reads: each cache
// counts the reads of what it has evicted a short while ago, which a cache larger by `window_bytes`
// would still have held. The machine's memory is for others too: when little of it is left, the
// caches shrink by what is missing, and when there is enough again they grow back, slowly.
//
// Sans-I/O: the caller measures, calls step() once a second and sets the capacities.
//
// Thread safety: one thread.
#pragma once

#include <cstdint>

namespace syntropy {

struct CacheUse {
  uint64_t held_bytes = 0;
  /// Since the start: reads that missed what had been evicted within the last `window_bytes`.
  uint64_t near_misses = 0;
  uint64_t window_bytes = 1;
};

struct CacheSizes {
  uint64_t rows = 0;  // bytes
  uint64_t blocks = 0;
  bool operator==(const CacheSizes&) const = default;
};

class MemoryDivider {
 public:
  /// `sizes`: what the caches have now; together never more than that, unless set_total() says so.
  explicit MemoryDivider(CacheSizes sizes);

  /// The most that both may have together. The same as before changes nothing.
  void set_total(uint64_t bytes);

  /// So much of the total is held by others now. The caches keep a quarter of the total, whatever that is.
  void set_others(uint64_t bytes) { others_ = bytes; }

  /// What the caches may have from now on. `available_bytes`: what this process could still take of
  /// its machine, or its control group, without anything being swapped out or killed.
  /// `reserve_bytes`: how much of that is to stay free.
  CacheSizes step(const CacheUse& rows, const CacheUse& blocks, uint64_t available_bytes,
                  uint64_t reserve_bytes);

  CacheSizes sizes() const;

 private:
  uint64_t total_;  // what may be used
  uint64_t given_;  // what is, at most: less than the total under pressure
  uint64_t others_ = 0;
  double rows_share_;             // of what is given
  uint64_t row_near_misses_ = 0;  // at the last step
  uint64_t block_near_misses_ = 0;
};

}  // namespace syntropy
