#include "storage/base/threads/job_threads.h"

#include <cassert>
#include <system_error>
#include <utility>

namespace syntropy {

JobThreads::JobThreads(size_t max_threads, std::function<void()> prepare,
                       std::chrono::milliseconds linger)
    : max_threads_(max_threads), prepare_(std::move(prepare)), linger_(linger) {}

void JobThreads::post(std::function<void()> job) {
  std::unique_lock lock(mutex_);
  if (is_closed_) return;
  assert(max_threads_ != 0);
  jobs_.push_back(std::move(job));
  if (jobs_.size() <= waiting_ || running_.size() == max_threads_) {
    lock.unlock();
    return wake_.notify_one();
  }
  const auto self = running_.emplace(running_.end());
  try {
    *self = std::thread([this, self] { run(self); });
  } catch (const std::system_error&) {
    running_.erase(
        self);  // the system has no thread left; the job waits for another one, or the next post()
  }
}

void JobThreads::run(Threads::iterator self) {
  prepare_();
  std::unique_lock lock(mutex_);
  while (true) {
    ++waiting_;
    wake_.wait_for(lock, linger_, [this] { return is_finishing_ || !jobs_.empty(); });
    --waiting_;
    if (jobs_.empty()) break;
    std::function<void()> job = std::move(jobs_.front());
    jobs_.pop_front();
    lock.unlock();
    job();
    job = nullptr;  // what it holds goes without the mutex
    lock.lock();
  }
  std::thread before = std::exchange(last_ended_, std::move(*self));
  running_.erase(self);
  ended_.notify_all();
  lock.unlock();
  if (before.joinable()) before.join();
}

void JobThreads::join_all(std::unique_lock<std::mutex>& lock) {
  is_finishing_ = true;
  wake_.notify_all();
  ended_.wait(lock, [this] { return running_.empty(); });
  is_closed_ = true;
  std::thread last = std::move(last_ended_);
  lock.unlock();
  if (last.joinable()) last.join();
}

void JobThreads::finish() {
  std::unique_lock lock(mutex_);
  join_all(lock);
}

void JobThreads::abandon() {
  std::deque<std::function<void()>> dropped;
  std::unique_lock lock(mutex_);
  is_closed_ = true;
  dropped.swap(jobs_);
  lock.unlock();
  dropped.clear();  // what they hold goes without the mutex
  lock.lock();
  join_all(lock);
}

size_t JobThreads::threads() const {
  const std::lock_guard lock(mutex_);
  return running_.size();
}

}  // namespace syntropy
