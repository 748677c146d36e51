// CacheWarmer: reads all rows into the row cache, once clients have shown that they need many of them.
//
// After a start, the first use of each key searches the table files, also if it is a write. Reading
// the rows in their order costs much less. A *pass* over all rows begins when these hold:
//
//   1. The cache has missed as many stored rows as the store has blocks. So the misses have read about
//      as much as the pass will. A node whose clients use few keys, or only new ones, keeps its memory.
//   2. The cache has room for all rows, by the size of the table files.
//   3. There was no pass yet, or as many rows were evicted since.
//
// A pass ends early at an error, and before it would push rows out.
//
// If the cache has no room for all rows, a pass may make ghosts instead (ghost_rows.h). It begins when
// ghosts would have saved one read for each 16 KiB of the table files, and at least half of the
// ghosts' room is free. It ends early when that room is taken.
//
// On a restarted replica set, the first GETs gain a half. A pass for ghosts gains the first overwrites
// about a tenth.
//
// Thread safety: one thread at a time, which may wait for the disk. It takes no lock of the keyspace.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "storage/engine/engine.h"
#include "storage/keyspace/cache/row_cache.h"
#include "storage/keyspace/keyspace.h"

namespace syntropy {

class CacheWarmer {
 public:
  /// Fewer misses are not worth a pass, however small the store is.
  static constexpr uint64_t kMinMisses = 4096;

  // The arguments must outlive this.
  explicit CacheWarmer(Keyspace& keyspace)
      : CacheWarmer(keyspace.engine(), keyspace.shared().cache) {}
  CacheWarmer(Engine& engine, RowCache& cache) : engine_(engine), cache_(cache) {}

  /// Reads some rows if a pass is due or under way. True: the pass goes on.
  bool step();

 private:
  /// nullopt: no pass is due.
  std::optional<RowCache::Keep> due_pass(const RowCacheStats& stats) const;
  /// False: the pass is over.
  bool read_batch();

  Engine& engine_;
  RowCache& cache_;
  std::optional<std::string> next_key_;         // unset: no pass is under way
  RowCache::Keep keep_ = RowCache::Keep::kRow;  // of the pass that is under way
  std::optional<RowCacheStats> after_last_pass_;
};

}  // namespace syntropy
