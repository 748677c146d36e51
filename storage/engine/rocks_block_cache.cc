#include "storage/engine/rocks_block_cache.h"

#include <rocksdb/secondary_cache.h>
#include <xxhash.h>

#include <algorithm>
#include <bit>
#include <mutex>
#include <utility>
#include <vector>

#include "storage/engine/recent_evictions.h"

namespace syntropy {
namespace {

constexpr uint64_t kLeastShardBytes = uint64_t{8} << 20;
constexpr uint64_t kNearShare = 16;  // of the capacity: see storage/engine/memory_divider.h

}  // namespace

// RocksDB offers each block that it evicts to a second cache, and asks that for each it misses. This
// one holds none: it counts.
class RocksBlockCache::Evicted final : public rocksdb::SecondaryCache {
 public:
  explicit Evicted(std::shared_ptr<TableBlocks> tables) : tables_(std::move(tables)) {}

  const char* Name() const override { return "SyntropyEvictedBlocks"; }

  rocksdb::Status Insert(const rocksdb::Slice& key, void* block,
                         const rocksdb::Cache::CacheItemHelper* helper) override {
    const uint64_t bytes = helper->size_cb(block);
    const std::lock_guard lock(mutex_);
    recent_.note_eviction(hash_of(key), bytes);
    return rocksdb::Status::OK();
  }
  std::unique_ptr<rocksdb::SecondaryCacheResultHandle> Lookup(const rocksdb::Slice& key,
                                                              const rocksdb::Cache::CreateCallback&,
                                                              bool, bool,
                                                              bool& is_in_this_cache) override {
    is_in_this_cache = false;
    tables_->note_miss(key.ToStringView());
    const std::lock_guard lock(mutex_);
    recent_.note_miss(hash_of(key));
    return nullptr;
  }
  bool SupportForceErase() const override { return false; }
  void Erase(const rocksdb::Slice&) override {}
  void WaitAll(std::vector<rocksdb::SecondaryCacheResultHandle*>) override {}

  void set_window(uint64_t bytes) {
    const std::lock_guard lock(mutex_);
    recent_.set_window(bytes);
  }
  void tell(CacheUse* use) const {
    const std::lock_guard lock(mutex_);
    use->near_misses = recent_.near_misses();
    use->window_bytes = recent_.window();
  }

 private:
  static uint64_t hash_of(const rocksdb::Slice& key) { return XXH3_64bits(key.data(), key.size()); }

  const std::shared_ptr<TableBlocks> tables_;
  mutable std::mutex mutex_;
  RecentEvictions recent_;
};

RocksBlockCache::RocksBlockCache(uint64_t capacity_bytes)
    : evicted_(std::make_shared<Evicted>(tables_)) {
  rocksdb::LRUCacheOptions options;
  options.capacity = capacity_bytes;
  const uint64_t shards = std::max<uint64_t>(1, capacity_bytes / kLeastShardBytes);
  options.num_shard_bits = std::min(6, static_cast<int>(std::bit_width(shards)) - 1);
  options.high_pri_pool_ratio = 0.5;
  options.secondary_cache = evicted_;
  cache_ = rocksdb::NewLRUCache(options);
  tables_->set_cache(cache_);
  evicted_->set_window(capacity_bytes / kNearShare);
}

RocksBlockCache::~RocksBlockCache() = default;

void RocksBlockCache::set_capacity(uint64_t bytes) {
  cache_->SetCapacity(bytes);
  evicted_->set_window(bytes / kNearShare);
}

CacheUse RocksBlockCache::use() const {
  CacheUse use;
  use.held_bytes = cache_->GetUsage();
  evicted_->tell(&use);
  return use;
}

}  // namespace syntropy
