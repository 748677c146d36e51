// The cache of blocks of table files, with its indexes and filters.
//
// For files of storage/ only: RocksDB stays out of other headers.
//
// Thread safety: any thread.
#pragma once

#include <rocksdb/cache.h>

#include <cstdint>
#include <memory>

#include "storage/engine/memory_divider.h"
#include "storage/engine/rocks/table_blocks.h"

namespace syntropy {

class RocksBlockCache {
 public:
  explicit RocksBlockCache(uint64_t capacity_bytes);
  ~RocksBlockCache();

  const std::shared_ptr<rocksdb::Cache>& cache() const { return cache_; }
  const std::shared_ptr<TableBlocks>& tables() const { return tables_; }
  void set_capacity(uint64_t bytes);
  CacheUse use() const;

 private:
  class Evicted;
  class Observer;  // reports to Evicted what the cache does

  std::shared_ptr<TableBlocks> tables_ = std::make_shared<TableBlocks>();
  std::shared_ptr<Evicted> evicted_;
  std::shared_ptr<rocksdb::Cache> cache_;
};

}  // namespace syntropy
