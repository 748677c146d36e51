// BulkWork: marks a thread that goes once through very many rows, such as the sweep of a large value.
// Nobody is likely to use these rows soon, so they pass through memory and don't stay there:
//
//   - The row cache doesn't count the thread's misses, so they begin no pass that warms it.
//   - The blocks of table files that the thread reads leave the block cache soon (rocks/block_ring.h).
//   - Its writes are written back early, and Engine::is_behind() asks it to wait (logged/bulk_share.h).
//
// It changes what the work costs, and never a result.
//
// Thread safety: it concerns the thread that makes it. That thread must destroy it.
#pragma once

#include <utility>

namespace syntropy {

class BulkWork {
 public:
  /// While this lives, active() is `is_bulk`.
  explicit BulkWork(bool is_bulk) : before_(std::exchange(is_active, is_bulk)) {}
  ~BulkWork() { is_active = before_; }
  BulkWork(const BulkWork&) = delete;
  BulkWork& operator=(const BulkWork&) = delete;

  static bool active() { return is_active; }

 private:
  static inline thread_local bool is_active = false;

  const bool before_;
};

}  // namespace syntropy
