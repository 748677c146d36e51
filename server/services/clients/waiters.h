// Waiters: the clients that wait for elements (BLPOP, XREAD and their kin), in a queue for each key.
//
//   handler finds nothing -> add() -> a tick fills the key -> signal() -> take_ready(), first(), take()
//                                     -> the request runs again in that tick -> commit -> Waiter::end
//
// Invariants
//   1. add() is called under the keyspace's lock, in the tick that found nothing. So no push is missed.
//   2. Whoever gets a waiter from take() ends its wait, and nobody else. So an element goes to one client,
//      and never to one that has timed out.
//
// Thread safety: any thread.
#pragma once

#include <atomic>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "server/config/write_acks.h"
#include "server/services/clients/guest_channel.h"
#include "storage/keyspace/commit/key_changes.h"

namespace syntropy {

class Tick;
class User;

/// All that another thread needs to answer the request. After Waiters::add(), only the thread that has
/// got it from take() may change it, and only `served_ns` and `was_denied`.
struct Waiter {
  /// Whether the request would have an answer from the key now.
  using Test = bool (*)(Tick& tick, uint16_t db, std::string_view key, std::string_view wish);

  uint64_t client = 0;
  uint16_t db = 0;
  int protocol = 2;
  std::optional<WriteAcks> write_acks;
  std::vector<std::string> args;
  bool writes = true;
  bool readonly = false;                  // the client has said READONLY
  std::shared_ptr<const User> user = {};  // Client::user
  bool ends_on_deletion = false;          // of any of its keys
  /// What it waits for at each key. Waiters with the same wish have the same `has_answer` and
  /// `ends_on_deletion`.
  std::map<std::string, std::string> wishes = {};
  Test has_answer = nullptr;
  uint64_t timeout_ms = 0;                          // 0: for ever
  uint64_t poll_ms = 0;                             // not 0: ask `has_answer` that often
  std::function<void(std::string reply)> end = {};  // Client::end_wait
  uint64_t ticket = 0;                              // the lowest has waited longest
  GuestChannel guest = {};
  uint64_t served_ns = 0;   // how long the request ran at the end of the wait
  bool was_denied = false;  // its user had lost the right to the request by then

  /// The error as a reply; if it is empty, the reply to a timeout.
  std::string refusal(std::string_view error = {}) const;
};
using WaiterPtr = std::shared_ptr<Waiter>;

class Waiters {
 public:
  /// `interest` must outlive this.
  explicit Waiters(KeyInterest& interest) : interest_(interest) {}
  /// `wake` makes an I/O thread look at has_ready(). It is called with a mutex held.
  void set_wake(std::function<void()> wake);

  void add(const WaiterPtr& waiter);
  /// Null: the client doesn't wait, or no longer; with a ticket: not for that request.
  WaiterPtr take(uint64_t client, std::optional<uint64_t> ticket = std::nullopt);
  /// The first of each queue at the key. There is a queue for each database and wish.
  std::vector<WaiterPtr> first(std::string_view key) const;
  /// Whether anybody waits for a key of that name, in any database.
  bool awaits(std::string_view key) const;

  /// The keys may have got elements. `wakes`: the caller won't serve them itself.
  void signal(std::span<const std::string> keys, bool wakes);
  bool has_ready() const { return has_ready_; }
  std::optional<std::string> take_ready();

  std::vector<std::string> keys() const;
  /// A name counts once for each database in which clients wait for it.
  struct KeyTotals {
    size_t all = 0;
    size_t ending_on_deletion = 0;  // those with a Waiter::ends_on_deletion
  };
  KeyTotals key_totals() const;
  size_t size() const { return interest_.in_fills; }
  size_t with_timeout() const { return with_timeout_; }

 private:
  using Queue = std::map<uint64_t, WaiterPtr>;  // by ticket
  struct Awaited {
    std::map<std::pair<uint16_t, std::string>, Queue> queues;
    bool is_ready = false;
  };

  KeyInterest& interest_;
  std::atomic<bool> has_ready_{false};
  std::atomic<size_t> with_timeout_{0};
  mutable std::mutex mutex_;  // guards all below
  std::function<void()> wake_;
  uint64_t tickets_ = 0;
  std::unordered_map<uint64_t, WaiterPtr> by_client_;
  std::map<std::string, Awaited, std::less<>> by_key_;
  std::deque<std::string> ready_;
};

}  // namespace syntropy
