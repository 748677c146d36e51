// BulkWork: marks a thread that looks up very many rows once each, as a long read of a snapshot does.
// Nobody is likely to use these rows soon. So the blocks of table files that the thread reads leave the
// block cache soon (rocks/block_ring.h).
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
