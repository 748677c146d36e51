// DamagedBlocks: places in table files that cannot be read, and a way around them.
//
// A compaction that meets one fails, whenever it is tried again, and so does a walk over the rows.
// Nothing is thrown away: to all readers the place stays unreadable, but for
//   - a thread with a ReadAroundDamage (storage/engine/engine.h), which looks for what has been lost;
//   - compactions of a file that was let go: what had been lost there is written elsewhere by then.
// To those the block is one without entries, and the file's other blocks are what they were.
//
//   block   := contents type:u8 check:u32        at the place that its checksum was found wrong for
//   empty   := 0* 0:u32                         contents of any size: no restart points, no entries
//   type 0  := not compressed
//   check   := the lower 32 bits of XXH3 over the contents, for type 0
//
// That is RocksDB's block-based format up to version 5, the one that we write (rocks_setup.cc).
//
// For files of storage/ and tests only: RocksDB stays out of other headers.
//
// Thread safety: all functions may be called from any thread at any time.
#pragma once

#include <rocksdb/file_system.h>

#include <atomic>
#include <cstdint>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <vector>

namespace syntropy {

class DamagedBlocks {
 public:
  struct Block {
    uint64_t offset = 0;  // in the file
    uint64_t bytes = 0;   // of its contents
  };
  struct File {
    uint64_t number = 0;
    std::string error;          // the first one, as RocksDB told it
    std::vector<Block> blocks;  // empty: no place is known, so that there is no way around it
    bool let_go = false;
  };

  /// Takes note of what an error of RocksDB says. The number of the table file that it names, if
  /// nothing was known of that yet; else 0.
  uint64_t note(std::string_view error);
  /// Compactions may leave out the file's damaged blocks, of which `blocks` were known to whoever
  /// has looked for what was in them. False: there are more.
  bool let_go(uint64_t number, uint64_t blocks);
  /// The file is gone.
  void forget(uint64_t number);

  std::vector<File> files() const;
  /// Costs one load.
  bool any() const { return any_.load(std::memory_order_acquire); }

  /// Bytes from `offset` on were read from the file: puts empty blocks in the place of those that
  /// this thread has a way around.
  void cover(uint64_t number, uint64_t offset, char* bytes, size_t size) const;

 private:
  File* find(uint64_t number);

  std::atomic<bool> any_{false};
  mutable std::mutex mutex_;  // guards files_
  std::vector<File> files_;
};

/// Whether this thread is one of RocksDB's that compacts. It has to be told.
void set_compacting(bool compacts);
bool is_compacting();

/// A layer under RocksDB through which table files are read around `blocks`.
class ReadsAroundDamage final : public rocksdb::FileSystemWrapper {
 public:
  ReadsAroundDamage(const std::shared_ptr<rocksdb::FileSystem>& base,
                    std::shared_ptr<const DamagedBlocks> blocks);

  const char* Name() const override { return "SyntropyReadsAroundDamage"; }
  rocksdb::IOStatus NewRandomAccessFile(const std::string& path,
                                        const rocksdb::FileOptions& options,
                                        std::unique_ptr<rocksdb::FSRandomAccessFile>* file,
                                        rocksdb::IODebugContext* dbg) override;

 private:
  const std::shared_ptr<const DamagedBlocks> blocks_;
};

}  // namespace syntropy
