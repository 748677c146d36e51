// ThreadStop: holds the first thread that comes to a stop point (storage/base/stop_point.h).
//
//   ThreadStop stop(StopPoint::kRowRead);
//   stop.start([&] { read(); });   // returns once that thread is held
//   write();
//   stop.finish();                 // lets the thread go on, and waits for its end
//
// For a thread of the product's own, use wait_until_held() and release() instead. All other threads
// pass the point, and so does the held thread when it comes again.
//
// Thread safety: one at a time, used by one thread. It must outlive every thread that may pass a
// stop point.
#pragma once

#include <gtest/gtest.h>

#include <atomic>
#include <cassert>
#include <chrono>
#include <functional>
#include <future>
#include <thread>
#include <utility>

#include "storage/base/stop_point.h"

namespace syntropy::testing {

class ThreadStop {
 public:
  explicit ThreadStop(StopPoint point) : point_(point) {
    assert(current == nullptr);
    current = this;
    stop_point_hook = [](StopPoint passed) { current->hold_at(passed); };
  }
  ~ThreadStop() {
    finish();
    stop_point_hook = nullptr;
    current = nullptr;
  }
  ThreadStop(const ThreadStop&) = delete;
  ThreadStop& operator=(const ThreadStop&) = delete;

  /// Runs `work` on a new thread, and waits until that thread is held.
  void start(std::function<void()> work) {
    thread_ = std::jthread(std::move(work));
    wait_until_held();
  }
  /// Fails the test if no thread comes to the point.
  void wait_until_held() {
    EXPECT_EQ(held_.get_future().wait_for(kTimeout), std::future_status::ready)
        << "no thread came to the stop point";
  }
  void release() {
    if (!std::exchange(is_released_, true)) released_.set_value();
  }
  /// Releases the thread of start(), and waits for its end.
  void finish() {
    release();
    if (thread_.joinable()) thread_.join();
  }

 private:
  static constexpr std::chrono::seconds kTimeout{60};
  static inline ThreadStop* current = nullptr;

  void hold_at(StopPoint passed) {
    if (passed != point_ || is_taken_.exchange(true)) return;
    held_.set_value();
    release_.wait();
  }

  const StopPoint point_;
  std::atomic<bool> is_taken_{false};
  bool is_released_ = false;
  std::promise<void> held_;
  std::promise<void> released_;
  const std::future<void> release_ = released_.get_future();
  std::jthread thread_;
};

}  // namespace syntropy::testing
