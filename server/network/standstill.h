// Standstill: holds event loops between two of their jobs. Meanwhile its owner may change what those
// threads read without a lock.
//
// Thread safety: belongs to one thread, which is none of those that it holds. Its jobs may outlive it.
#pragma once

#include <chrono>
#include <condition_variable>
#include <cstddef>
#include <functional>
#include <memory>
#include <mutex>

namespace syntropy {

class Standstill {
 public:
  Standstill() = default;
  Standstill(const Standstill&) = delete;
  Standstill& operator=(const Standstill&) = delete;
  /// Lets all threads go on. A job that runs later does nothing.
  ~Standstill() {
    const std::lock_guard lock(shared_->mutex);
    shared_->is_over = true;
    shared_->changed.notify_all();
  }

  /// To be posted to one more thread.
  std::function<void()> job() {
    ++jobs_;
    return [shared = shared_] {
      std::unique_lock lock(shared->mutex);
      ++shared->held;
      shared->changed.notify_all();
      shared->changed.wait(lock, [&] { return shared->is_over; });
    };
  }

  /// Whether all jobs have begun by the deadline.
  bool await(std::chrono::steady_clock::time_point deadline) {
    std::unique_lock lock(shared_->mutex);
    return shared_->changed.wait_until(lock, deadline, [this] { return shared_->held == jobs_; });
  }

 private:
  struct Shared {
    std::mutex mutex;
    std::condition_variable changed;
    size_t held = 0;
    bool is_over = false;
  };

  const std::shared_ptr<Shared> shared_ = std::make_shared<Shared>();
  size_t jobs_ = 0;
};

}  // namespace syntropy
