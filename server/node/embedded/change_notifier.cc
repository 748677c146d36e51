#include "server/node/embedded/change_notifier.h"

#include <algorithm>
#include <utility>

#include "server/node/embedded/fork_guard.h"
#include "storage/base/thread_role.h"
#include "storage/keyspace/commit/commit_view.h"

namespace syntropy {

void ChangeNotifier::set_listener(Keyspace& keyspace, Node::ChangeListener listener) {
  const std::lock_guard lock(mutex_);
  if (is_stopping_) return;
  if (listener) ++keyspace.interest().in_events;
  if (std::exchange(listener_, std::move(listener))) --keyspace.interest().in_events;
  if (!std::exchange(hears_commits_, true)) keyspace.listeners().add(this);
  start();
}

void ChangeNotifier::set_conflict_listener(Node::ConflictListener listener) {
  const std::lock_guard lock(mutex_);
  if (is_stopping_) return;
  conflict_listener_ = std::move(listener);
  start();
}

void ChangeNotifier::start() {
  if (!thread_.joinable()) thread_ = std::thread([this] { run(); });
}

void ChangeNotifier::note_conflicts(std::vector<Conflict> conflicts) {
  const std::lock_guard lock(mutex_);
  for (Conflict& conflict : conflicts) {
    if (!conflict_listener_ || conflict_bytes_ >= kMaxWaitingBytes) break;
    conflict_bytes_ += sizeof(Conflict) + conflict.key.size();
    for (const auto* const text : {&conflict.element, &conflict.value})
      conflict_bytes_ += *text ? (*text)->size() : 0;
    conflicts_.push_back(std::move(conflict));
  }
  wake_.notify_one();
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
  while (!is_forked_child()) {  // a listener may have forked
    std::unique_lock lock(mutex_);
    wake_.wait(lock,
               [this] { return is_stopping_ || any_ || !keys_.empty() || !conflicts_.empty(); });
    // Unlike a change, a conflict can't be looked up later. So those that wait are told before the end.
    const bool is_last = is_stopping_;
    const std::set<std::string> keys = std::exchange(keys_, {});
    const bool any = std::exchange(any_, false);
    const std::vector<Conflict> conflicts = std::exchange(conflicts_, {});
    const Node::ChangeListener listener = listener_;
    const Node::ConflictListener conflict_listener = conflict_listener_;
    bytes_ = conflict_bytes_ = 0;
    lock.unlock();
    if (conflict_listener) std::ranges::for_each(conflicts, conflict_listener);
    if (is_last) return;
    if (listener && (any || !keys.empty())) listener({{keys.begin(), keys.end()}, any});
  }
}

}  // namespace syntropy
