#include "storage/engine/rocks/rocks_block_cache.h"

#include <rocksdb/secondary_cache.h>
#include <rocksdb/version.h>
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

// Counts the blocks that the cache evicts, and those that it misses.
class RocksBlockCache::Evicted {
 public:
  explicit Evicted(std::shared_ptr<TableBlocks> tables) : tables_(std::move(tables)) {}

  void note_eviction(const rocksdb::Slice& key, uint64_t bytes) {
    const std::lock_guard lock(mutex_);
    recent_.note_eviction(hash_of(key), bytes);
  }
  void note_miss(const rocksdb::Slice& key) {
    tables_->note_miss(key.ToStringView());
    const std::lock_guard lock(mutex_);
    recent_.note_miss(hash_of(key));
  }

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

#if ROCKSDB_MAJOR >= 8

// Wraps the cache to see its misses. The cache reports its evictions to a callback.
class RocksBlockCache::Observer final : public rocksdb::CacheWrapper {
 public:
  static std::shared_ptr<rocksdb::Cache> new_cache(const rocksdb::LRUCacheOptions& options,
                                                   const std::shared_ptr<Evicted>& evicted) {
    const std::shared_ptr<rocksdb::Cache> cache = options.MakeSharedCache();
    cache->SetEvictionCallback(
        [evicted, lru = cache.get()](const auto& key, Handle* block, auto...) {
          evicted->note_eviction(key, lru->GetCharge(block));
          return false;  // the cache frees the block
        });
    return std::make_shared<Observer>(cache, evicted);
  }

  Observer(std::shared_ptr<rocksdb::Cache> cache, std::shared_ptr<Evicted> evicted)
      : CacheWrapper(std::move(cache)), evicted_(std::move(evicted)) {}

  const char* Name() const override { return "SyntropyObservedCache"; }
  Handle* Lookup(const rocksdb::Slice& key, const CacheItemHelper* helper, CreateContext* context,
                 Priority priority, rocksdb::Statistics* statistics) override {
    Handle* const block = target_->Lookup(key, helper, context, priority, statistics);
    if (block == nullptr) evicted_->note_miss(key);
    return block;
  }

 private:
  const std::shared_ptr<Evicted> evicted_;
};

#else

// RocksDB 7 has neither a wrapper nor a callback. But it offers each block that it evicts to a second
// cache, and asks that cache for each block that it misses. This second cache holds nothing.
class RocksBlockCache::Observer final : public rocksdb::SecondaryCache {
 public:
  static std::shared_ptr<rocksdb::Cache> new_cache(rocksdb::LRUCacheOptions options,
                                                   const std::shared_ptr<Evicted>& evicted) {
    options.secondary_cache = std::make_shared<Observer>(evicted);
    return rocksdb::NewLRUCache(options);
  }

  explicit Observer(std::shared_ptr<Evicted> evicted) : evicted_(std::move(evicted)) {}

  const char* Name() const override { return "SyntropyEvictedBlocks"; }
  rocksdb::Status Insert(const rocksdb::Slice& key, void* block,
                         const rocksdb::Cache::CacheItemHelper* helper) override {
    evicted_->note_eviction(key, helper->size_cb(block));
    return rocksdb::Status::OK();
  }
  std::unique_ptr<rocksdb::SecondaryCacheResultHandle> Lookup(const rocksdb::Slice& key,
                                                              const rocksdb::Cache::CreateCallback&,
                                                              bool, bool,
                                                              bool& is_in_this_cache) override {
    is_in_this_cache = false;
    evicted_->note_miss(key);
    return nullptr;
  }
  bool SupportForceErase() const override { return false; }
  void Erase(const rocksdb::Slice&) override {}
  void WaitAll(std::vector<rocksdb::SecondaryCacheResultHandle*>) override {}

 private:
  const std::shared_ptr<Evicted> evicted_;
};

#endif

RocksBlockCache::RocksBlockCache(uint64_t capacity_bytes)
    : evicted_(std::make_shared<Evicted>(tables_)) {
  rocksdb::LRUCacheOptions options;
  options.capacity = capacity_bytes;
  const uint64_t shards = std::max<uint64_t>(1, capacity_bytes / kLeastShardBytes);
  options.num_shard_bits = std::min(6, std::bit_width(shards) - 1);
  options.high_pri_pool_ratio = 0.5;
  cache_ = Observer::new_cache(options, evicted_);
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
