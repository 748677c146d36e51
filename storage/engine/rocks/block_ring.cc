#include "storage/engine/rocks/block_ring.h"

#if __has_include(<rocksdb/advanced_cache.h>)
#include <rocksdb/advanced_cache.h>
#endif

#include <utility>

#include "storage/engine/bulk_work.h"

namespace syntropy {
namespace {

thread_local std::string last_missed_block;  // empty: none since the thread's last read

}  // namespace

void BlockRing::note_miss(std::string_view cache_key) {
  if (BulkWork::active()) last_missed_block = cache_key;
}

void BlockRing::end_read(bool has_found_row, rocksdb::Cache& cache) {
  std::string cache_key = std::exchange(last_missed_block, {});
  if (cache_key.empty() || !has_found_row) return;
  rocksdb::Cache::Handle* const cached = cache.Lookup(cache_key);
  if (cached == nullptr) return;
  const uint64_t bytes = cache.GetCharge(cached);
  cache.Release(cached);

  const std::lock_guard lock(mutex_);
  blocks_.push_back({std::move(cache_key), bytes});
  for (bytes_ += bytes; bytes_ > kBytes; blocks_.pop_front()) {
    cache.Erase(blocks_.front().cache_key);
    bytes_ -= blocks_.front().bytes;
  }
}

}  // namespace syntropy
