// IoThread: one event loop with its connections. In a loop: take all sockets that are ready,
// execute what they sent in one tick, commit it, send the replies.
//
// Two reads of one socket never happen in a tick, and a connection that has to wait a moment
// (session.h) isn't read from. Bytes are read into one buffer of the thread; only an incomplete
// command is kept per connection.
//
// A connection that may wait for ever is *read ahead*, up to client-query-buffer-limit: the end of its
// stream comes only behind all that it sent. So is one that is stalled by its unread replies, for
// its client may not read before it has sent its whole pipeline.
//
// Thread safety: start, stop, adopt, post and the counters from any thread; everything else on the
// thread itself.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <span>
#include <string>
#include <string_view>
#include <thread>
#include <unordered_map>
#include <utility>
#include <vector>

#include "server/dispatch/dispatcher.h"
#include "server/network/connection.h"
#include "server/network/parked_clients.h"
#include "server/network/relay_port.h"
#include "server/network/reply_sender.h"
#include "server/network/turn_order.h"
#include "server/network/workers.h"
#include "server/system/event_loop.h"
#include "storage/engine/durability.h"

namespace syntropy {

class IoPool;

class IoThread {
 public:
  /// `workers` runs what would stall the thread. All references must outlive stop().
  IoThread(size_t index, IoPool& pool, ServerContext& server, Durability& durability,
           Workers& workers, std::atomic<uint64_t>& stall_until_us);
  ~IoThread();

  /// The thread itself begins with its first connection or call.
  void start();
  /// Instead of start(), for an owner that has its own time, as the simulation. `scheduler` runs the
  /// timers and the posted calls. The owner calls step() after those, and when a client has used its
  /// socket. A tick has no time limit, so the same calls give the same result.
  void start_without_thread(EventLoop::Scheduler scheduler);
  /// One round of the loop, which doesn't wait. Returns whether another round has work at once.
  bool step();
  /// Executes nothing more, sends what was answered and closes the connections; those that don't
  /// take their replies are closed at `deadline`.
  void begin_stop(std::chrono::steady_clock::time_point deadline);
  /// Waits for the end of begin_stop(), which it calls with no time to spare if nobody has.
  void stop();

  /// Takes over a connected socket that doesn't block, whose client isn't registered yet.
  void adopt(Descriptor socket, std::shared_ptr<Client> client, const TlsContext& tls = {});
  /// Runs `call` on the thread.
  void post(std::function<void()> call);
  /// Only on the thread.
  RelayPort& relay() { return relay_; }

  size_t connections() const { return connection_count_.load(std::memory_order_relaxed); }
  /// Hands the next `count` connections that have nothing to do to other threads of the pool.
  void set_surplus(size_t count) { surplus_.store(count, std::memory_order_relaxed); }
  /// Processor time that the thread has used; 0 before start() and after stop().
  double cpu_seconds();

 private:
  // What a connection has sent.
  struct Arrival {
    std::string_view fresh;
    bool open = true;
  };

  void serve();
  bool has_work() const;
  void serve_ready();
  void run_tick();
  void receive_together(size_t first);
  size_t execute_together(size_t first, TickBudget& budget, Turn& turn);
  void execute(const ConnectionPtr& connection, const Arrival& arrival, Turn& turn);
  void after_tick(const ConnectionPtr& connection);
  /// False if the connection was closed, because it holds too much input.
  bool check_input(const ConnectionPtr& connection);

  void adopt(const ConnectionPtr& connection);
  ConnectionPtr make_connection(Descriptor socket, std::shared_ptr<Client> client,
                                const TlsContext& tls = {});
  void on_relay(const ConnectionPtr& connection);
  void keep_all_listed();
  void forget(const ConnectionPtr& connection);
  void hand_on(const ConnectionPtr& connection);
  void on_home(const ConnectionPtr& connection, std::function<void(IoThread&)> act);
  void on_socket(Connection& connection, EventLoop::SocketEvent event);
  void make_ready(const ConnectionPtr& connection);
  bool receive(Connection& connection, std::span<char> room, std::string_view* fresh);
  void close(const ConnectionPtr& connection, std::string_view why);

  void read_ahead(const ConnectionPtr& connection);
  bool close_if_left(const ConnectionPtr& connection);
  void relist(const ConnectionPtr& connection);
  void stop_waits();

  void start_thread();
  bool needs_timer() const;
  void start_timer();
  void on_timer();
  uint64_t login_time_ms() const;
  std::string_view reason_to_close(Connection& connection, uint64_t login_time_ms,
                                   uint64_t now_ms) const;
  void refresh_config();

  IoPool& pool_;
  ServerContext& server_;
  Durability& durability_;
  std::atomic<uint64_t>& stall_until_us_;  // monotonic; DEBUG SLEEP
  ThreadStats& stats_;
  Dispatcher dispatcher_;
  Tick tick_;
  std::shared_ptr<const Config> config_;
  uint64_t config_generation_ = 0;

  EventLoop loop_;
  ReplySender sender_;
  ParkedClients parked_;
  RelayPort relay_;
  const bool is_first_;  // of the pool
  // By client id. The timer takes out those that wait for elements, so they cost it nothing.
  std::unordered_map<uint64_t, ConnectionPtr> connections_;
  std::atomic<size_t> connection_count_{0};
  std::atomic<size_t> surplus_{0};
  TurnOrder<ConnectionPtr> ready_;
  std::vector<ConnectionPtr> current_;  // those of this tick
  std::vector<char> buffer_;
  std::vector<Arrival> arrivals_;  // of current_, one after the other
  std::chrono::milliseconds tick_time_ = TickBudget::kTime;
  bool stopping_ = false;
  std::chrono::steady_clock::time_point stop_deadline_;
  bool has_timer_ = false;
  std::mutex thread_mutex_;  // guards the next two
  bool may_start_ = false;
  std::thread thread_;
  std::atomic<bool> is_wanted_{false};  // it has been given something to do
};

}  // namespace syntropy
