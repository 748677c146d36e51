// KeyspaceLock: a reader-writer lock that doesn't let a stream of readers keep a writer out.
//
// Among writers it is not fair: a thread that asks for the lock just after a release gets it before
// a waiting thread has woken up. So work that takes the lock step after step uses lock_after_waiters().
//
// Thread safety: any thread. It is not recursive.
#pragma once

#include <pthread.h>

#include <atomic>
#include <chrono>
#include <cstdint>

namespace syntropy {

class KeyspaceLock {
 public:
  KeyspaceLock();
  ~KeyspaceLock() { pthread_rwlock_destroy(&lock_); }
  KeyspaceLock(const KeyspaceLock&) = delete;
  KeyspaceLock& operator=(const KeyspaceLock&) = delete;

  void lock();
  /// lock(), once as many threads have got the lock as are waiting for it now.
  void lock_after_waiters();
  void unlock();
  void lock_shared() {
    if (pthread_rwlock_tryrdlock(&lock_) != 0) wait_for(pthread_rwlock_rdlock);
  }
  void unlock_shared() { pthread_rwlock_unlock(&lock_); }

  /// How many threads wait in lock() or lock_shared(). It may count a wait that has just ended.
  uint32_t waiters() const {
    const uint32_t ended = ended_waits_;
    return begun_waits_ - ended;
  }
  /// For how long it has been held exclusively, in all.
  uint64_t held_us() const { return held_ns_.load(std::memory_order_relaxed) / 1000; }

 private:
  void wait_for(int (*acquire)(pthread_rwlock_t*));

  pthread_rwlock_t lock_{};
  std::chrono::steady_clock::time_point locked_at_;
  std::atomic<uint64_t> held_ns_{0};
  // Since the start. Both wrap around.
  std::atomic<uint32_t> begun_waits_{0};
  std::atomic<uint32_t> ended_waits_{0};
};

}  // namespace syntropy
