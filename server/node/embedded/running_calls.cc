#include "server/node/embedded/running_calls.h"

#include <utility>
#include <vector>

#include "server/system/stop_token.h"

namespace syntropy {

RunningCalls::Call::Call(RunningCalls& calls) : calls_(calls) {
  const std::lock_guard lock(calls_.mutex_);
  if (calls_.has_ended_) return;
  const auto entry = calls_.entries_.insert(calls_.entries_.end(), {::pthread_self(), {}});
  outer_token_ = std::exchange(call_stop_token(), entry->stop.get_token());
  entry_ = entry;
}

RunningCalls::Call::~Call() {
  if (!entry_) return;
  call_stop_token() = std::move(outer_token_);
  const std::lock_guard lock(calls_.mutex_);
  calls_.entries_.erase(*entry_);
  if (calls_.entries_.empty()) calls_.idle_.notify_all();
}

void RunningCalls::end() {
  std::unique_lock lock(mutex_);
  has_ended_ = true;
  lock.unlock();
  request_stops(std::nullopt);
  lock.lock();
  idle_.wait(lock, [this] { return entries_.empty(); });
}

void RunningCalls::request_stops(std::optional<pthread_t> thread) {
  std::vector<std::stop_source> stops;
  {
    const std::lock_guard lock(mutex_);
    for (const Entry& entry : entries_) {
      if (!thread || ::pthread_equal(entry.thread, *thread) != 0) stops.push_back(entry.stop);
    }
  }
  // Without the lock, because a stop's callback may wait for the node.
  for (std::stop_source& stop : stops) stop.request_stop();
}

}  // namespace syntropy
