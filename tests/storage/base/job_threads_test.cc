#include "storage/base/threads/job_threads.h"

#include <gtest/gtest.h>

#include <atomic>
#include <future>
#include <latch>

namespace syntropy {
namespace {

using std::chrono::milliseconds;

TEST(JobThreadsTest, ThreadsStartForJobsAndEndWithoutThem) {
  JobThreads pool(
      3, [] {}, milliseconds(1));
  EXPECT_EQ(pool.threads(), 0U);
  for (int round = 0; round < 20; ++round) {
    const auto together = std::make_shared<std::latch>(4);
    for (int job = 0; job < 3; ++job) pool.post([together] { together->arrive_and_wait(); });
    pool.post([] {});
    EXPECT_EQ(pool.threads(), 3U);
    together->arrive_and_wait();
    while (pool.threads() != 0) std::this_thread::yield();
  }
}

TEST(JobThreadsTest, FinishRunsAllJobsInTheirOrderAlsoThoseThatTheyPost) {
  JobThreads pool(1, [] {});
  std::string order;
  std::promise<void> posted;
  pool.post([&] {
    posted.get_future().wait();
    pool.post([&] { order += 'c'; });
    order += 'a';
  });
  pool.post([&] { order += 'b'; });
  posted.set_value();
  pool.finish();
  pool.post([&] { order += 'd'; });
  EXPECT_EQ(order, "abc");
}

TEST(JobThreadsTest, AbandonDropsTheJobsThatWait) {
  JobThreads pool(1, [] {});
  std::promise<void> begun;
  std::atomic<int> ended = 0;
  // The first job holds its thread until abandon() has dropped the second one.
  auto held = std::make_shared<int>();
  pool.post([&, second = std::weak_ptr(held)] {
    begun.set_value();
    while (!second.expired()) std::this_thread::yield();
    ++ended;
  });
  pool.post([&ended, held = std::move(held)] { ++ended; });
  begun.get_future().wait();
  pool.abandon();
  EXPECT_EQ(ended, 1);
}

}  // namespace
}  // namespace syntropy
