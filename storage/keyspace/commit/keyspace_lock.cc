#include "storage/keyspace/commit/keyspace_lock.h"

namespace syntropy {

KeyspaceLock::KeyspaceLock() {
  pthread_rwlockattr_t attributes;
  pthread_rwlockattr_init(&attributes);
  pthread_rwlockattr_setkind_np(&attributes, PTHREAD_RWLOCK_PREFER_WRITER_NONRECURSIVE_NP);
  pthread_rwlock_init(&lock_, &attributes);
  pthread_rwlockattr_destroy(&attributes);
}

void KeyspaceLock::lock() {
  if (pthread_rwlock_trywrlock(&lock_) != 0) wait_for(pthread_rwlock_wrlock);
  locked_at_ = std::chrono::steady_clock::now();
}

void KeyspaceLock::lock_after_waiters() {
  const uint32_t begun = begun_waits_;
  for (uint32_t ended = ended_waits_; static_cast<int32_t>(begun - ended) > 0; ended = ended_waits_)
    ended_waits_.wait(ended);
  lock();
}

void KeyspaceLock::wait_for(int (*acquire)(pthread_rwlock_t*)) {
  ++begun_waits_;
  acquire(&lock_);
  ++ended_waits_;
  ended_waits_.notify_all();
}

void KeyspaceLock::unlock() {
  const std::chrono::nanoseconds held = std::chrono::steady_clock::now() - locked_at_;
  held_ns_.fetch_add(static_cast<uint64_t>(held.count()), std::memory_order_relaxed);
  pthread_rwlock_unlock(&lock_);
}

}  // namespace syntropy
