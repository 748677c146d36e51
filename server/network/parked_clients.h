// ParkedClients: the connections of one I/O thread whose sessions wait (Session::Wait). It starts
// what each waits for, and resumes the session when that has ended.
//
// Invariant: every parked session is resumed or closed, and a blocking command gets exactly one reply.
//
// Thread safety: everything on the I/O thread, between its ticks unless a function says otherwise.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <set>
#include <string>
#include <unordered_map>
#include <utility>
#include <vector>

#include "server/dispatch/dispatcher.h"
#include "server/network/connection.h"
#include "server/network/reply_sender.h"
#include "server/network/workers.h"
#include "server/system/event_loop.h"

namespace syntropy {

class ParkedClients {
 public:
  /// How often on_timer() must be called.
  static constexpr std::chrono::milliseconds kTimerInterval{100};

  /// The I/O thread's. All outlive the work that is started.
  struct Parts {
    ServerContext& server;
    Workers& workers;
    EventLoop& loop;
    Dispatcher& dispatcher;
    ReplySender& sender;
    ThreadStats& stats;
  };
  struct Events {
    /// The connection has something to do in the next tick.
    std::function<void(const ConnectionPtr&)> ready;
    /// Its wait for elements is over.
    std::function<void(const ConnectionPtr&)> unblocked;
    std::function<void(const ConnectionPtr&, std::string_view why)> close;
  };

  ParkedClients(const Parts& parts, Events events) : parts_(parts), events_(std::move(events)) {}

  /// Starts the session's wait, once the replies before it are released. Not for kForward.
  void park(const ConnectionPtr& connection);
  /// Starts a wait of kForward. That cuts the output, so it comes before the replies are sent.
  void forward(const ConnectionPtr& connection);
  /// Hands what forward() has gathered to the proxy, all at once.
  void send_forwards();
  /// A tick was shut out by a long script. Sessions that wait are resumed as soon as that has ended.
  void note_long_script() { awaits_script_ = true; }
  /// Ends waits that are over by time, and looks again at those that no event ends.
  void on_timer();
  /// The connection is closed.
  void forget(Connection& connection);

  // Clients that wait for elements.
  const std::unordered_map<uint64_t, ConnectionPtr>& blocked() const { return blocked_; }
  /// Takes the client out of its queues, also during a tick. True if it waited, and no tick has served
  /// it: then the caller ends its wait.
  bool withdraw(Connection& connection);
  /// Gives a client of any thread the reply with which a tick has served it.
  void deliver(const Waiter& waiter, std::string reply);
  /// Ends the wait with that reply, which may be empty.
  void unblock(const ConnectionPtr& connection, std::string reply);

 private:
  void resume(const ConnectionPtr& connection);
  /// From any thread.
  void post_resume(const ConnectionPtr& connection);
  void start_fetch(const ConnectionPtr& connection);
  void start_eviction(const ConnectionPtr& connection);
  void start_worker(const ConnectionPtr& connection);
  void start_replica_wait(const ConnectionPtr& connection);
  void start_sync_wait(const ConnectionPtr& connection, const Client::ReplicaWait& wait);
  void end_replica_wait(const std::weak_ptr<Connection>& connection, bool has_enough,
                        const std::function<void(ReplyWriter&)>& reply);
  void resume_logins();

  void watch_pauses();
  void check_pauses();
  void resume_paused();
  void resume_after_script();
  std::shared_ptr<const Routing> routing() const;

  void block(const ConnectionPtr& connection);
  void unlist_blocked(Connection& connection);
  void expire_blocked();
  void poll_blocked();
  void review_blocked();
  void review(const ConnectionPtr& connection);

  const Parts parts_;
  const Events events_;
  std::vector<ConnectionPtr> logins_;   // whose passwords have to wait
  std::vector<ProxyRequest> forwards_;  // not yet handed to the proxy

  std::unordered_map<uint64_t, ConnectionPtr> paused_;  // by client id
  bool awaits_script_ = false;
  // While any is paused: whether a check is scheduled, and what it compares with.
  bool watches_pauses_ = false;
  bool writes_were_paused_ = false;
  std::shared_ptr<const Routing> paused_routing_;
  uint64_t seen_releases_ = 0;  // SpoolTable::releases()

  std::unordered_map<uint64_t, ConnectionPtr> blocked_;  // by client id
  std::set<std::pair<uint64_t, uint64_t>> deadlines_;    // monotonic ms, client id
  std::unordered_map<uint64_t, uint64_t> polls_;         // client id, monotonic ms of its next one
  std::weak_ptr<const Routing> reviewed_routing_;        // by which they may wait here
};

}  // namespace syntropy
