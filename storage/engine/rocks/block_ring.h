// BlockRing: keeps the data blocks that bulk work (storage/engine/bulk_work.h) reads from filling the block
// cache. It lists the last of them, and erases each from the cache when it leaves the list. So
// neighbouring rows still share one read, and indexes and filters stay cached as usual.
//
// RocksDB doesn't say which block a read has loaded. But a read that finds its row looks for the data
// block last. So the block is that of the thread's last miss. RocksDB doesn't promise this order. If
// it changes, other blocks are erased and the data blocks stay. No result depends on it.
//
// For files of storage/ only: RocksDB stays out of other headers.
//
// Thread safety: any thread.
#pragma once

#include <rocksdb/cache.h>

#include <cstdint>
#include <deque>
#include <mutex>
#include <string>
#include <string_view>

namespace syntropy {

class BlockRing {
 public:
  /// The blocks of the list take at most so much. The directory of a million short names fits.
  static constexpr uint64_t kBytes = uint64_t{24} << 20;

  /// The cache calls it for each block that it doesn't have.
  static void note_miss(std::string_view cache_key);
  /// Call it after each read of one row by bulk work, on the same thread.
  void end_read(bool has_found_row, rocksdb::Cache& cache);

 private:
  struct Block {
    std::string cache_key;
    uint64_t bytes = 0;
  };

  std::mutex mutex_;
  std::deque<Block> blocks_;  // oldest first
  uint64_t bytes_ = 0;        // of all of them
};

}  // namespace syntropy
