#include "server/services/upkeep/memory_keeper.h"

#include <algorithm>

#include "server/config/config.h"
#include "server/system/logger.h"
#include "server/system/process_limits.h"
#include "server/system/process_stats.h"
#include "storage/engine/engine.h"
#include "storage/keyspace/cache/key_uses.h"
#include "storage/keyspace/keyspace.h"
#include "storage/log/site_log.h"

namespace syntropy {
namespace {

// So much of the memory that this process may use is left to others. In a small container it must also
// hold what a write-back and a compaction take between two looks.
uint64_t reserve_bytes() {
  const uint64_t all = process_limits().memory_bytes;
  return std::clamp(all / 16, std::min(all / 4, 32 * kMiB), kGiB);
}

CacheSizes sizes_of(const StoreMemory& memory) { return {memory.row_cache, memory.block_cache}; }

}  // namespace

MemoryKeeper::MemoryKeeper(Engine& engine, Keyspace& keyspace, const StorageConfig& config)
    : engine_(engine), keyspace_(keyspace), divider_(sizes_of(config.memory())) {
  configure(config);
}

void MemoryKeeper::configure(const StorageConfig& config) {
  const StoreMemory memory = config.memory();
  const std::lock_guard lock(mutex_);
  const CacheSizes sizes = sizes_of(memory);
  if (memory.adapts && adapts_) {
    divider_.set_total(sizes.rows + sizes.blocks);  // where the border was found stays
  } else {
    divider_ = MemoryDivider(sizes);
  }
  adapts_ = memory.adapts;
  set(divider_.sizes());
}

void MemoryKeeper::tend(uint64_t tree_bytes) {
  const std::lock_guard lock(mutex_);
  if (!adapts_) return;
  const RowCacheStats stats = keyspace_.stats().row_cache;
  const CacheUse rows{stats.bytes, stats.near_misses, stats.capacity / RowCache::kNearShare + 1};
  const uint64_t others = tree_bytes + keyspace_.uses().bytes() + keyspace_.site_log().held_bytes();
  divider_.set_others(others / kMiB * kMiB);  // so the caches seldom change their size
  const uint64_t before = divider_.sizes().rows + divider_.sizes().blocks;
  const uint64_t available = read_available_memory({});
  const CacheSizes sizes =
      divider_.step(rows, engine_.block_cache_use(), available, reserve_bytes());
  const uint64_t after = sizes.rows + sizes.blocks;
  set(sizes);
  if (after >= before) return;
  logger().info("the machine has {} MiB of memory left: the caches give back {} MiB",
                available / kMiB, (before - after) / kMiB);
  (void)release_free_pages();
}

void MemoryKeeper::set(const CacheSizes& sizes) {
  if (sizes.rows != sizes_.rows) keyspace_.set_row_cache_bytes(sizes.rows);
  if (sizes.blocks != sizes_.blocks) engine_.set_block_cache_bytes(sizes.blocks);
  sizes_ = sizes;
}

}  // namespace syntropy
