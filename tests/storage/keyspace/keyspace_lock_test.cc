// Work in the background keeps nobody from the keyspace's lock.
#include "storage/keyspace/commit/keyspace_lock.h"

#include <gtest/gtest.h>

#include <atomic>
#include <thread>

namespace syntropy {
namespace {

// Without the rule, the thread that has just released the lock nearly always gets it again.
TEST(KeyspaceLock, NextStepComesAfterAWaitingWriterOrReader) {
  KeyspaceLock lock;
  for (int round = 0; round < 100; ++round) {
    const bool writes = round % 2 == 0;
    std::atomic<bool> has_had_lock = false;
    lock.lock_after_waiters();
    std::thread client([&] {
      writes ? lock.lock() : lock.lock_shared();
      has_had_lock = true;
      writes ? lock.unlock() : lock.unlock_shared();
    });
    while (lock.waiters() == 0) std::this_thread::yield();
    lock.unlock();
    lock.lock_after_waiters();
    EXPECT_TRUE(has_had_lock) << round;
    lock.unlock();
    client.join();
    EXPECT_EQ(lock.waiters(), 0U);
  }
}

}  // namespace
}  // namespace syntropy
