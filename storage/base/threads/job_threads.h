// JobThreads: runs jobs in their order, on up to a number of threads. A thread starts when a job finds none
// free, and ends when it has had no job for a while. So an idle pool has no threads.
//
// Thread safety: any thread; stop() and the destructor not from a job.
#pragma once

#include <chrono>
#include <condition_variable>
#include <deque>
#include <functional>
#include <list>
#include <mutex>
#include <thread>

namespace syntropy {

class JobThreads {
 public:
  static constexpr std::chrono::milliseconds kLinger{2000};

  /// `prepare` runs first on each new thread, for its name and its priority (thread_role.h).
  JobThreads(size_t max_threads, std::function<void()> prepare,
             std::chrono::milliseconds linger = kLinger);
  ~JobThreads() { finish(); }

  /// After finish() or abandon(), the job is dropped.
  void post(std::function<void()> job);
  /// Waits for all jobs, also for those that they post.
  void finish();
  /// Waits for the jobs that have begun, and drops the others.
  void abandon();

  size_t threads() const;

 private:
  using Threads = std::list<std::thread>;

  void run(Threads::iterator self);
  void join_all(std::unique_lock<std::mutex>& lock);

  const size_t max_threads_;
  const std::function<void()> prepare_;
  const std::chrono::milliseconds linger_;

  mutable std::mutex mutex_;  // guards all below
  std::condition_variable wake_;
  std::condition_variable ended_;
  std::deque<std::function<void()>> jobs_;
  Threads running_;
  std::thread last_ended_;  // each thread that ends joins the one before
  size_t waiting_ = 0;      // threads without a job
  bool is_finishing_ = false;
  bool is_closed_ = false;
};

}  // namespace syntropy
