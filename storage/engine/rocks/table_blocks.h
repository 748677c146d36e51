// TableBlocks: takes the blocks of deleted table files out of the block cache.
//
// RocksDB 7.8 caches the index and the filter of each file that it writes, with high priority, and
// leaves them there when it deletes the file. Steady writes would fill the cache with them.
//
// The cache keys of one file share their first bytes. RocksDB doesn't tell them. But a thread that
// has opened a file looks for that file's index next, so its next miss shows them.
//
// For files of storage/ only: RocksDB stays out of other headers.
//
// Thread safety: any thread.
#pragma once

#include <rocksdb/cache.h>
#include <rocksdb/file_system.h>
#include <rocksdb/listener.h>

#include <cstdint>
#include <memory>
#include <mutex>
#include <string_view>
#include <unordered_map>
#include <unordered_set>

namespace syntropy {

/// One of the listeners of the database that uses the cache.
class TableBlocks final : public rocksdb::EventListener {
 public:
  /// Before the database is opened.
  void set_cache(const std::shared_ptr<rocksdb::Cache>& cache) { cache_ = cache; }
  /// The layer over `base` through which the database must open its files.
  std::shared_ptr<rocksdb::FileSystem> watch(const std::shared_ptr<rocksdb::FileSystem>& base);
  /// The cache calls it for each block that it doesn't have.
  void note_miss(std::string_view cache_key);

  const char* Name() const override { return "SyntropyTableBlocks"; }
  void OnTableFileDeleted(const rocksdb::TableFileDeletionInfo& file) override;
  /// If files were deleted since the last flush, it goes through the whole cache once.
  void OnFlushCompleted(rocksdb::DB* db, const rocksdb::FlushJobInfo& job) override;
  /// To be called about once a second. Does the same if no flush has followed a deletion for a while.
  void tend();

 private:
  using Prefix = uint64_t;

  void erase_deleted();

  std::weak_ptr<rocksdb::Cache> cache_;  // which owns this
  std::mutex mutex_;
  std::unordered_map<uint64_t, Prefix> prefixes_;  // by file number
  std::unordered_set<Prefix> deleted_;
  int waited_tends_ = 0;  // since deleted_ was empty
};

}  // namespace syntropy
