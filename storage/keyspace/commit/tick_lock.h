// TickLock: the hold that one tick has on the keyspace's lock. The destructor releases it.
//
// Thread safety: as the tick.
#pragma once

#include <cassert>
#include <cstdint>

#include "storage/keyspace/commit/keyspace_lock.h"

namespace syntropy {

class TickLock {
 public:
  /// `lock` must outlive this.
  explicit TickLock(KeyspaceLock& lock) : lock_(lock) {}
  ~TickLock() { release(); }
  TickLock(const TickLock&) = delete;
  TickLock& operator=(const TickLock&) = delete;

  /// The lock is not recursive, so these three need it released.
  void take_shared() { take(Mode::kShared, &KeyspaceLock::lock_shared); }
  void take_exclusive() { take(Mode::kExclusive, &KeyspaceLock::lock); }
  void take_exclusive_after_waiters() { take(Mode::kExclusive, &KeyspaceLock::lock_after_waiters); }
  /// Does nothing if the lock isn't held.
  void release() {
    if (is_exclusive()) lock_.unlock();
    if (is_shared()) lock_.unlock_shared();
    mode_ = Mode::kNone;
  }

  bool is_held() const { return mode_ != Mode::kNone; }
  bool is_shared() const { return mode_ == Mode::kShared; }
  bool is_exclusive() const { return mode_ == Mode::kExclusive; }

 private:
  enum class Mode : uint8_t { kNone, kShared, kExclusive };

  void take(Mode mode, void (KeyspaceLock::*acquire)()) {
    assert(!is_held());
    (lock_.*acquire)();
    mode_ = mode;
  }

  KeyspaceLock& lock_;
  Mode mode_ = Mode::kNone;
};

}  // namespace syntropy
