// StoreRewriter: BGREWRITEAOF. Moves what the write-ahead log holds into table files, and compacts them
// all, on a thread of its own. That gives back the space of overwritten and purged rows.
//
// Thread safety: any thread.
#pragma once

#include <atomic>
#include <cstdint>
#include <mutex>
#include <thread>

#include "storage/base/clock.h"
#include "storage/engine/engine.h"

namespace syntropy {

class StoreRewriter {
 public:
  /// Both must outlive this.
  StoreRewriter(Engine& engine, Clock& clock) : engine_(engine), clock_(clock) {}
  /// Cancels a rewrite, and waits for its thread.
  ~StoreRewriter();

  /// False: one is under way. A failure is logged, and shows in info().
  bool start();

  struct Info {
    bool in_progress = false;
    bool last_ok = true;
    uint64_t rewrites = 0;            // begun since the start
    int64_t last_duration_s = -1;     // -1: there was none
    int64_t current_duration_s = -1;  // -1: there is none
  };
  Info info() const;

 private:
  void rewrite();
  int64_t elapsed_s() const;

  Engine& engine_;
  Clock& clock_;
  std::atomic<bool> cancelled_{false};
  mutable std::mutex mutex_;  // guards what follows
  Info info_;
  uint64_t began_us_ = 0;  // monotonic
  std::thread thread_;
};

}  // namespace syntropy
