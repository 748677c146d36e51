#include "storage/upkeep/cache_warmer.h"

#include <algorithm>
#include <memory>
#include <vector>

#include "storage/keyspace/cache/row_fetch.h"
#include "storage/row/local_keys.h"

namespace syntropy {
namespace {

// A commit keeps the rows of its stripes out of the cache for the rest of a step. So steps are short.
constexpr size_t kStepRows = 256;
constexpr size_t kStepBytes = size_t{256} << 10;

bool has_room(const RowCacheStats& stats) { return stats.bytes < stats.capacity / 4 * 3; }

}  // namespace

bool CacheWarmer::is_due(const RowCacheStats& stats) const {
  constexpr uint64_t kBlockBytes = 4096;
  constexpr uint64_t kCachedPerStoredByte = 4;  // rows are not compressed there, and have headers
  const RowCacheStats last = after_last_pass_.value_or(RowCacheStats{});
  uint64_t cold_rows = stats.misses - last.misses;
  if (after_last_pass_) cold_rows = std::min(cold_rows, stats.evictions - last.evictions);
  if (cold_rows < kMinMisses || !has_room(stats)) return false;
  const uint64_t stored = engine_.stats().live_bytes;
  return cold_rows >= stored / kBlockBytes && stored <= stats.capacity / kCachedPerStoredByte;
}

bool CacheWarmer::step() {
  const RowCacheStats stats = cache_.stats();
  if (!next_key_ && !is_due(stats)) return false;
  if (!next_key_) next_key_.emplace();
  if (has_room(stats) && read_some()) return true;
  next_key_.reset();
  after_last_pass_ = cache_.stats();
  return false;
}

// The cache takes a row only if it was read after its miss. So this lists the keys first.
bool CacheWarmer::read_some() {
  std::vector<std::string> keys;
  const std::unique_ptr<EngineIterator> stored = engine_.iterate(*next_key_, kRowKeysEnd, nullptr);
  stored->seek(*next_key_);
  for (size_t bytes = 0; stored->valid() && keys.size() < kStepRows && bytes < kStepBytes;
       stored->next()) {
    keys.emplace_back(stored->key());
    bytes += stored->key().size() + stored->value().size();
  }
  if (!fetch_neighbours(engine_, keys, cache_).ok() || !stored->valid()) return false;
  next_key_ = stored->key();
  return true;
}

}  // namespace syntropy
