// CommitListener: the one way to follow a keyspace's commits. The trees, the feed for Redis replicas,
// backups, waiting clients, notifications and the links of sites all use it.
//
//   committing(commit)          the batch is ready; only if the tick has written
//   committed(commit, written)  the engine has taken the batch, or has failed
//   log_moved()                 the lock is released; only if the site's log has changed
//
// Every listener gets every call, and asks the CommitView (commit_view.h) for what it needs. A commit
// that the WriterRole refuses is shown to no listener.
//
// Thread safety: the calls come on the tick's thread. If the tick has written, it holds the keyspace's
// lock exclusively until committed() returns, so the calls come in the order of the commits.
#pragma once

#include <array>
#include <atomic>

#include "storage/keyspace/commit/row_changes.h"

namespace syntropy {

class CommitView;

class CommitListener {
 public:
  virtual ~CommitListener() = default;

  virtual void committing(const CommitView& /*commit*/) {}
  /// If `written`, the changes are visible. Otherwise nothing has changed. This is also called, maybe
  /// without the lock, for a tick that has written nothing but has key changes, such as a key miss.
  /// A follower calls it in that way for each commit that it replays, while KeyInterest asks for key changes.
  virtual void committed(const CommitView& /*commit*/, bool /*written*/) {}
  virtual void log_moved() {}
  /// The covered rows have changed outside any commit. kSome: they all have to be read again.
  /// kAll: the store has discarded its rows. Called under the lock.
  virtual void rows_reset(KilledRows /*killed*/) {}
};

/// The listeners of one keyspace. Any thread, without locks.
class CommitListeners {
 public:
  /// To see only whole commits, add a listener under the keyspace's lock or before the first tick.
  void add(CommitListener* listener) { replace(nullptr, listener); }
  /// A commit that is under way may still call the listener, which must outlive that commit.
  void remove(CommitListener* listener) { replace(listener, nullptr); }

  template <class Call>
  void for_each(const Call& call) const {
    for (const std::atomic<CommitListener*>& slot : slots_) {
      if (CommitListener* const listener = slot.load()) call(*listener);
    }
  }
  void reset_rows(KilledRows killed) const {
    for_each([killed](CommitListener& listener) { listener.rows_reset(killed); });
  }

 private:
  void replace(CommitListener* from, CommitListener* to);

  std::array<std::atomic<CommitListener*>, 7> slots_{};  // null: free
};

}  // namespace syntropy
