#include "server/services/upkeep/memory_keeper.h"

#include <spdlog/spdlog.h>

#include <algorithm>

#include "server/config/config.h"
#include "server/system/process_limits.h"
#include "server/system/process_stats.h"
#include "storage/engine/engine.h"
#include "storage/keyspace/keyspace.h"

namespace syntropy {
namespace {

// So much of the memory that this process may use is left to others.
uint64_t reserve_bytes() { return std::min(process_limits().memory_bytes / 16, kGiB); }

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

void MemoryKeeper::tend() {
  const std::lock_guard lock(mutex_);
  if (!adapts_) return;
  const RowCacheStats stats = keyspace_.stats().row_cache;
  const CacheUse rows{stats.bytes, stats.near_misses, stats.capacity / RowCache::kNearShare + 1};
  const uint64_t before = sizes_.rows + sizes_.blocks;
  const uint64_t available = read_available_memory({});
  const CacheSizes sizes =
      divider_.step(rows, engine_.block_cache_use(), available, reserve_bytes());
  const uint64_t after = sizes.rows + sizes.blocks;
  set(sizes);
  if (after >= before) return;
  spdlog::info("the machine has {} MiB of memory left: the caches give back {} MiB",
               available / kMiB, (before - after) / kMiB);
  (void)release_free_pages();
}

void MemoryKeeper::set(const CacheSizes& sizes) {
  if (sizes.rows != sizes_.rows) keyspace_.set_row_cache_bytes(sizes.rows);
  if (sizes.blocks != sizes_.blocks) engine_.set_block_cache_bytes(sizes.blocks);
  sizes_ = sizes;
}

}  // namespace syntropy
