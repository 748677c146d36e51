// SetAsideWatch: keeps SharedState::set_aside up to date (storage/merge/set_aside.h).
//
// Counting reads all entries. So it is done on the lane of reads, and only after rows beside the
// libraries have changed.
//
// Thread safety: one thread.
#pragma once

#include <atomic>
#include <cstdint>

#include "server/cluster/replication/store_work.h"
#include "storage/keyspace/keyspace.h"
#include "storage/merge/set_aside.h"

namespace syntropy {

class SetAsideWatch {
 public:
  /// Both outlive this; no job of `work` may be left when it goes.
  SetAsideWatch(Keyspace& keyspace, StoreWork& work) : keyspace_(keyspace), work_(work) {}

  /// To be called often.
  void look() {
    const uint64_t epoch = keyspace_.library_epoch();
    if (epoch == counted_epoch_ || epoch % 2 != 0 || is_counting_.exchange(true)) return;
    counted_epoch_ = epoch;
    work_.read([this] {
      (void)count_set_aside(keyspace_);  // CLUSTER LISTSETASIDE reports the error
      is_counting_ = false;
    });
  }

 private:
  Keyspace& keyspace_;
  StoreWork& work_;
  uint64_t counted_epoch_ = UINT64_MAX;
  std::atomic<bool> is_counting_{false};
};

}  // namespace syntropy
