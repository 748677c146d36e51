#include "server/node/embedded/change_notifier.h"

#include <utility>

#include "storage/base/thread_role.h"
#include "storage/keyspace/commit/commit_view.h"

namespace syntropy {

void ChangeNotifier::set_listener(Keyspace& keyspace, Node::ChangeListener listener) {
  const std::lock_guard lock(mutex_);
  if (is_stopping_) return;
  if (listener) ++keyspace.interest().in_events;
  if (std::exchange(listener_, std::move(listener))) --keyspace.interest().in_events;
  if (thread_.joinable()) return;
  keyspace.listeners().add(this);
  thread_ = std::thread([this] { run(); });
}

void ChangeNotifier::stop() {
  {
    const std::lock_guard lock(mutex_);
    is_stopping_ = true;
  }
  wake_.notify_one();
  if (thread_.joinable()) thread_.join();
}

void ChangeNotifier::committed(const CommitView& commit, bool written) {
  constexpr size_t kBytesPerKey = 64;
  if (!written || commit.key_changes().empty()) return;
  const std::lock_guard lock(mutex_);
  if (!listener_) return;
  any_ = any_ || commit.key_changes().rearranged;
  for (const std::string& key : commit.key_changes().changed) {
    if (bytes_ >= kMaxWaitingBytes) {
      any_ = true;
      break;
    }
    if (keys_.insert(key).second) bytes_ += kBytesPerKey + key.size();
  }
  wake_.notify_one();
}

void ChangeNotifier::rows_reset(KilledRows /*killed*/) {
  const std::lock_guard lock(mutex_);
  any_ = true;
  wake_.notify_one();
}

void ChangeNotifier::run() {
  name_this_thread("changes");
  while (true) {
    std::unique_lock lock(mutex_);
    wake_.wait(lock, [this] { return is_stopping_ || any_ || !keys_.empty(); });
    if (is_stopping_) return;
    const std::set<std::string> keys = std::exchange(keys_, {});
    const bool any = std::exchange(any_, false);
    const Node::ChangeListener listener = listener_;
    bytes_ = 0;
    lock.unlock();
    if (listener) listener({{keys.begin(), keys.end()}, any});
  }
}

}  // namespace syntropy
