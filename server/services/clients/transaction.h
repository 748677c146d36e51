// Transaction: what a client has queued since MULTI, and the keys that it watches.
//
// Invariant: commands are queued only between MULTI and EXEC.
//
// Thread safety: the client's thread. queued_count() and watched_count() from any thread.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "server/services/clients/watch_list.h"

namespace syntropy {

struct CommandSpec;

struct WatchedKey : KeyState {
  std::shared_ptr<const WatchList::Entry> entry = nullptr;  // if the key is on this node
};

struct QueuedCommand {
  const CommandSpec* spec;
  std::vector<std::string> args;
};

class Transaction {
 public:
  enum class State : uint8_t {
    kClosed,   // until begin()
    kOpen,     // until take() or abort()
    kAborted,  // until take(). Commands are still queued, but EXEC answers EXECABORT
  };
  struct Contents {
    State state = State::kClosed;
    uint32_t flags = 0;  // CommandFlag of all queued commands together
    size_t bytes = 0;    // about as much memory as the two lists take
    std::vector<QueuedCommand> queue = {};
    std::vector<WatchedKey> watched = {};
  };

  const Contents& contents() const { return contents_; }
  /// Between MULTI and EXEC, aborted or not.
  bool is_queueing() const { return contents_.state != State::kClosed; }

  /// MULTI, while it is closed.
  void begin();
  /// While is_queueing(). `flags` are those of `spec`.
  void add(const CommandSpec* spec, uint32_t flags, std::span<const std::string_view> args);
  /// A command was refused. Does nothing outside of MULTI.
  void abort();
  void watch(WatchedKey key);
  /// Closes the transaction, and forgets the queue and the watched keys. Returns what it was.
  Contents take();
  /// Undoes take().
  void restore(Contents contents);

  /// Calls `visit(spec, args)` for each queued command.
  template <class Visit>
  void for_each(const Visit& visit) const {
    std::vector<std::string_view> args;
    for (const QueuedCommand& queued : contents_.queue) {
      args.assign(queued.args.begin(), queued.args.end());
      visit(*queued.spec, args);
    }
  }

  /// -1 outside of MULTI.
  int queued_count() const { return queued_count_.load(std::memory_order_relaxed); }
  size_t watched_count() const { return watched_count_.load(std::memory_order_relaxed); }

 private:
  void publish_counts();

  Contents contents_;
  std::atomic<int> queued_count_{-1};
  std::atomic<size_t> watched_count_{0};
};

}  // namespace syntropy
