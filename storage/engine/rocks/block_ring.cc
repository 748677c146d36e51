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
  std::string block = std::exchange(last_missed_block, {});
  if (block.empty() || !has_found_row) return;
  const std::lock_guard lock(mutex_);
  cache_keys_.push_back(std::move(block));
  if (cache_keys_.size() <= max_blocks_) return;
  cache.Erase(cache_keys_.front());
  cache_keys_.pop_front();
}

}  // namespace syntropy
