// CacheSweeper: frees the memory of dead rows: of those that were deleted or flushed, or have expired.
// Otherwise they would stay in the row cache until it is full, and in the write buffer until that is.
//
// No commit lists what a flush or the deletion of a large value kills. So a hand goes round the cache
// and judges the rows that it meets. Each second it visits a few thousand. Each byte that it frees pays
// for further visits. So it crosses the whole cache after a mass death, and costs little otherwise.
// The hand rests once it has gone round a cache that nothing has changed.
//
// A dropped row that is dirty keeps its memory until it is written back. The sweeper asks for that when
// such rows take a quarter of the write buffers, and the dying has ebbed.
//
// A dropped row is only evicted. So a wrong verdict costs a read, and changes no reply.
//
// Thread safety: one thread at a time, which may wait for the disk and doesn't hold the keyspace's lock.
// Several sweepers may work on one keyspace.
#pragma once

#include <cstdint>

#include "storage/base/status.h"
#include "storage/keyspace/cache/row_cache.h"

namespace syntropy {

class Keyspace;
struct SharedState;

class CacheSweeper {
 public:
  /// A write-back waits until the dying has ebbed for so many calls of sweep(). By then the purge policy
  /// of a standalone store knows of the deaths, so the rows are not written at all.
  static constexpr int kCalmSweeps = 3;

  /// `keyspace` must outlive this.
  explicit CacheSweeper(Keyspace& keyspace);

  /// To be called once a second. It goes round the cache at most once. Errors are those of the write-back.
  Status sweep();
  /// Goes round the whole cache, and has all dirty rows written back. Errors are those of the write-back.
  Status sweep_all();

  /// How many rows it has judged since it was made.
  uint64_t visited_rows() const { return visited_rows_; }

 private:
  /// Returns the bytes of the dropped rows that something else still holds.
  uint64_t drop_dead_rows(uint64_t sets);
  bool may_have_dead_rows();
  bool is_write_back_due(uint64_t dropped_dirty_bytes);
  void shrink_key_uses();

  SharedState& shared_;
  RowCache::Hand hand_;
  RowCache::Hand rests_at_;  // one round after the last change
  uint64_t changes_ = 0;     // commits, and rows read into the cache, as of the last sweep
  uint64_t visited_rows_ = 0;
  uint64_t dead_dirty_bytes_ = 0;  // dropped since it last asked for a write-back
  int calm_sweeps_ = 0;            // in a row
};

}  // namespace syntropy
