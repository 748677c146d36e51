// ChangeNotifier: tells a program which keys of its embedded node have changed, and which writes have lost.
//
// A commit only notes the keys, and a thread calls the listener. So a slow listener delays no write,
// and the listener may use the node.
//
// Thread safety: any thread; stop() not on the listener's.
#pragma once

#include <condition_variable>
#include <mutex>
#include <set>
#include <string>
#include <thread>
#include <vector>

#include "server/public/syntropy/node.h"
#include "storage/keyspace/commit/commit_listener.h"
#include "storage/keyspace/keyspace.h"

namespace syntropy {

/// It must outlive the keyspace's last commit.
class ChangeNotifier final : public CommitListener {
 public:
  /// Beyond this, keys are dropped and ChangedKeys::any is set.
  static constexpr size_t kMaxWaitingBytes = size_t{16} << 20;

  ~ChangeNotifier() override { stop(); }

  /// As Node::on_change(). Always with the same keyspace.
  void set_listener(Keyspace& keyspace, Node::ChangeListener listener);
  /// As Node::on_conflict().
  void set_conflict_listener(Node::ConflictListener listener);
  void note_conflicts(std::vector<Conflict> conflicts);
  /// Waits for the call that is under way. No other one follows.
  void stop();

  void committed(const CommitView& commit, bool written) override;
  void rows_reset(KilledRows killed) override;

 private:
  void start();
  void run();

  std::mutex mutex_;  // guards all below
  std::condition_variable wake_;
  Node::ChangeListener listener_;
  std::set<std::string> keys_;
  size_t bytes_ = 0;  // of keys_, with the set's overhead
  bool any_ = false;
  bool hears_commits_ = false;
  Node::ConflictListener conflict_listener_;
  std::vector<Conflict> conflicts_;
  size_t conflict_bytes_ = 0;
  bool is_stopping_ = false;
  std::thread thread_;  // started with the first listener
};

}  // namespace syntropy
