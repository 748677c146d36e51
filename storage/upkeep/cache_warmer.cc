#include "storage/upkeep/cache_warmer.h"

#include <algorithm>
#include <memory>

#include "storage/base/stop_point.h"
#include "storage/row/local_keys.h"

namespace syntropy {
namespace {

using Keep = RowCache::Keep;

// What one iterator reads. A commit keeps the rows of its stripes out of the cache for the rest of
// such a batch, so batches are short.
struct WarmedBatch {
  size_t rows = 0;
  size_t bytes = 0;
  int per_step = 0;
};

// A pass for ghosts reads the disk, where each batch begins with a dozen seeks. And each of its steps
// waits for a worker behind the very reads that the pass is to end.
constexpr WarmedBatch batch_of(Keep keep) {
  switch (keep) {
    case Keep::kRow:
      return {256, size_t{256} << 10, 1};
    case Keep::kGhost:
      return {1024, size_t{1} << 20, 4};
  }
  return {};
}

bool has_room(const RowCacheStats& stats, Keep keep) {
  switch (keep) {
    case Keep::kRow:
      return stats.bytes < stats.capacity / 4 * 3;
    case Keep::kGhost:
      return stats.ghost_bytes < stats.max_ghost_bytes / 16 * 15;
  }
  return false;
}

}  // namespace

std::optional<Keep> CacheWarmer::due_pass(const RowCacheStats& stats) const {
  constexpr uint64_t kBlockBytes = 4096;
  constexpr uint64_t kPassedBytesPerDiskRead = 16384;
  constexpr uint64_t kCachedPerStoredByte = 4;  // rows are not compressed there, and have headers
  const RowCacheStats last = after_last_pass_.value_or(RowCacheStats{});
  uint64_t cold_rows = stats.fills - last.fills;
  if (after_last_pass_) cold_rows = std::min(cold_rows, stats.evictions - last.evictions);
  const uint64_t avoidable = stats.avoidable_reads - last.avoidable_reads;
  if (std::max(cold_rows, avoidable) < kMinMisses) return std::nullopt;
  const uint64_t stored = engine_.stats().live_bytes;
  if (stored <= stats.capacity / kCachedPerStoredByte) {
    const bool pays = cold_rows >= std::max(kMinMisses, stored / kBlockBytes);
    return pays && has_room(stats, Keep::kRow) ? std::optional(Keep::kRow) : std::nullopt;
  }
  const bool pays = avoidable >= std::max(kMinMisses, stored / kPassedBytesPerDiskRead);
  const bool has_free_half = stats.ghost_bytes < stats.max_ghost_bytes / 2;
  return pays && has_free_half ? std::optional(Keep::kGhost) : std::nullopt;
}

bool CacheWarmer::step() {
  const RowCacheStats stats = cache_.stats();
  if (!next_key_) {
    const std::optional<Keep> due = due_pass(stats);
    if (!due) return false;
    keep_ = *due;
    next_key_.emplace();
  }
  bool goes_on = has_room(stats, keep_);
  for (int i = 0; goes_on && i < batch_of(keep_).per_step; ++i) goes_on = read_batch();
  if (goes_on) return true;
  next_key_.reset();
  after_last_pass_ = cache_.stats();
  return false;
}

bool CacheWarmer::read_batch() {
  const WarmedBatch limit = batch_of(keep_);
  const RowCache::Generations before = cache_.generations();
  // What is read from a snapshot pushes nothing out of the block cache.
  const std::unique_ptr<EngineSnapshot> snapshot = engine_.snapshot();
  const std::unique_ptr<EngineIterator> stored =
      engine_.iterate(*next_key_, kRowKeysEnd, snapshot.get());
  stored->seek(*next_key_);
  pass_stop_point(StopPoint::kRowRead);
  for (size_t rows = 0, bytes = 0; stored->valid() && rows < limit.rows && bytes < limit.bytes;
       ++rows, stored->next()) {
    cache_.offer(stored->key(), stored->value(), before, keep_);
    bytes += stored->key().size() + stored->value().size();
  }
  if (!stored->valid()) return false;
  next_key_ = stored->key();
  return true;
}

}  // namespace syntropy
