// Workers: the threads for what would stall an I/O thread: reading rows from the disk, walking over
// all keys, saving.
//
// Thread safety: any thread.
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <mutex>
#include <utility>
#include <vector>

#include "server/services/stats/stats.h"
#include "storage/base/thread_role.h"
#include "storage/base/threads/job_threads.h"

namespace syntropy {

class Workers {
 public:
  /// Uses the slots [first_slot, first_slot + threads) of `stats`, which must outlive stop().
  Workers(ServerStats& stats, size_t first_slot, size_t threads)
      : stats_(stats), threads_(threads), pool_(threads, [] { name_this_thread("worker"); }) {
    for (size_t i = 0; i < threads; ++i) free_slots_.push_back(first_slot + i);
  }
  /// Runs `job` once, later.
  using Executor = std::function<void(std::function<void()> job)>;
  /// Without threads: `executor` runs the jobs, one at a time, with that slot of `stats`.
  Workers(ServerStats& stats, size_t slot, Executor executor)
      : stats_(stats),
        threads_(1),
        free_slots_{slot},
        executor_(std::move(executor)),
        pool_(0, {}) {}
  ~Workers() { stop(); }

  /// Runs `job(ThreadStats&)` on one of the threads, soon.
  template <class Job>
  void post(Job job) {
    ++jobs_;
    auto run = [this, job = std::move(job)]() mutable {
      const size_t slot = take_slot();
      job(stats_.slot(slot));
      std::lock_guard lock(mutex_);
      free_slots_.push_back(slot);
      --jobs_;
    };
    // A job may be one that can't be copied.
    auto copyable = [shared = std::make_shared<decltype(run)>(std::move(run))] { (*shared)(); };
    executor_ ? executor_(std::move(copyable)) : pool_.post(std::move(copyable));
  }
  /// Destroys `garbage`, which holds `bytes` of memory. Giving 100 MB back to the system takes tens of
  /// milliseconds, so an idle worker does that. Without one, the caller does.
  template <class Garbage>
  void dispose(size_t bytes, Garbage garbage) {
    constexpr size_t kMaxQuickBytes = size_t{4} << 20;
    if (bytes > kMaxQuickBytes && jobs_ < threads_)
      post([held = std::move(garbage)](ThreadStats&) {});
  }
  /// Those that run, or wait for a thread.
  size_t jobs() const { return jobs_; }

  /// Finishes what was posted and ends the threads.
  void stop() { pool_.finish(); }

 private:
  size_t take_slot() {
    std::lock_guard lock(mutex_);
    const size_t slot = free_slots_.back();
    free_slots_.pop_back();
    return slot;
  }

  ServerStats& stats_;
  const size_t threads_;
  std::atomic<size_t> jobs_{0};
  std::mutex mutex_;
  std::vector<size_t> free_slots_;  // as many as threads
  const Executor executor_;         // empty: the pool runs the jobs
  JobThreads pool_;
};

}  // namespace syntropy
