// Dispatcher: from a request to its reply. Finds the command, checks what Redis checks before it
// runs one (arity, authentication, transactions, pauses, a failed disk), runs it in the tick of the
// calling thread, and accounts for it.
//
// Thread safety: one per thread; all share the ServerContext.
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "server/cluster/routing.h"
#include "server/config/config.h"
#include "server/dispatch/session.h"
#include "server/execution/command.h"
#include "server/execution/context.h"
#include "server/execution/execution.h"
#include "server/execution/series.h"
#include "server/services/scripts/script_attempt.h"
#include "server/services/stats/stats.h"

namespace syntropy {

class RequestKeys;

/// A thread's turn: the tick that it is executing, and what it has to remember until the commit.
struct Turn {
  using Clock = std::chrono::steady_clock;

  Tick& tick;
  ThreadStats& stats;
  const Config& config;
  uint64_t now_ms = 0;     // wall time of the turn
  Clock::time_point last;  // end of the last command executed
  uint32_t commands_left = 0;

  /// Replies that depend on the commit, by session, in the order of their output.
  struct Dependent {
    Session* session;
    Session::Span span;
    const CommandSpec* spec;
  };
  std::vector<Dependent> dependents;

  /// What the turn knows of the cluster; null until it is asked, and outside of cluster mode.
  std::shared_ptr<const Routing> routing = nullptr;

  /// Replies to clients that waited for elements. They depend on the commit too.
  struct Served {
    std::shared_ptr<Waiter> waiter;
    std::string reply;
  };
  std::vector<Served> served = {};

  /// What the client at hand may still do ends then at the latest; as `last`, looked at between
  /// commands.
  Clock::time_point until = Clock::time_point::max();

  /// Commands of all clients so far.
  uint32_t executed = 0;

  /// A long script has the keyspace (ScriptGate), so this turn must not touch rows.
  bool shut_out = false;

  /// The time since `last`, which moves to the present.
  Clock::duration lap() {
    const Clock::time_point began = std::exchange(last, Clock::now());
    return last - began;
  }
  /// Time to commit, whoever is next.
  bool full() const { return tick.pending_bytes() > kMaxPendingBytes; }
  /// The client at hand has had its share.
  bool spent() const { return commands_left == 0 || last >= until || full(); }

  /// The rows of a tick are gone through several times until it is committed, with what goes to the
  /// log and the caches: so much of them that all this stays in a processor's cache. With 4 MiB
  /// pipelined SETs took a fifth more time.
  static constexpr size_t kMaxPendingBytes = size_t{128} << 10;
};

class Dispatcher {
 public:
  explicit Dispatcher(ServerContext& server) : server_(server) {}

  /// Executes one request on the I/O thread. What the session has to wait for, if anything.
  Session::Wait execute(Session& session, std::span<const std::string_view> args, Turn& turn);

  /// Executes the request of a session that waits for a worker, on the worker's thread; returns
  /// the reply when it may leave: what the request read and wrote is durable. Nullopt if its slot
  /// is no longer served here: nothing was done, and Session::repeat_worker_request() is next.
  /// `is_link`: as Session::is_link().
  std::optional<std::string> execute_on_worker(Client& client, const std::vector<std::string>& args,
                                               Turn& turn, bool is_link = false);

  /// Runs the requests of the waiting clients whose keys have elements, into Turn::served (dispatcher_waiters.cc).
  void serve_waiters(Turn& turn);
  /// Signals the keys again whose waiters could not be served, as during a pause.
  void retry_waiters();

  /// Replies with an error that belongs to no command, and counts it.
  void reply_error(Session& session, std::string_view error, ThreadStats& stats) const;
  /// If `reply` is an error, counts it as that of a command that has been counted as a call already.
  void count_late_reply(const CommandSpec* spec, std::string_view reply, ThreadStats& stats) const;

  /// The reply to a WAIT: so many replicas hold what was written.
  static void reply_replicas(Session& session, uint64_t replicas);

  /// Looks for the rows that a request will need, so that the tick notes those that aren't in
  /// memory.
  void look_up_rows(const Client& client, std::span<const std::string_view> args, Tick& tick) const;
  /// Tells the tick which rows it will look up. Returns its command; null: there is none.
  static const CommandSpec* warm_rows(const Client& client, std::span<const std::string_view> args,
                                      Tick& tick);

  /// Every reply that depends on a commit or sync that failed becomes an error. `undone`: nothing
  /// of the tick was applied.
  static void fail_dependents(std::vector<Turn::Dependent>& dependents, std::string_view error,
                              bool undone = false);

 private:
  struct Request {
    std::span<const std::string_view> args;
    const CommandSpec* spec = nullptr;  // of the subcommand, where there is one
    ReadTier tier = ReadTier::kMemory;
    bool writes = false;                          // it, or the transaction that it executes
    bool redirected = false;                      // refused by the cluster's rules
    bool undecided = false;                       // they need rows that are the tick's misses()
    std::optional<uint16_t> slot = std::nullopt;  // of its keys, in a cluster
    bool runs_scripts = false;
    bool may_write = false;  // `writes`, or a script that doesn't say whether it does
    bool shut_out = false;   // it waits for the end of a long script
  };

  /// The error reply that refuses the request; empty: it may run, unless it is undecided.
  std::string refusal(Client& client, Request& request, Turn& turn) const;
  /// Cluster mode (dispatcher_cluster.cc).
  std::string redirection(const Client& client, Request& request, Turn& turn) const;
  void look_up_moving(const Client& client, Request& request, RequestKeys* keys, Turn& turn) const;
  static bool may_join_transaction(const Client& client, const CommandSpec& spec);
  static bool asks_loop(const Client& client);
  bool must_queue(const Client& client, const CommandSpec& spec) const;
  bool writes(const Client& client, const CommandSpec& spec) const;
  bool is_light(const Client& client, const Request& request, const Turn& turn) const;
  bool login_must_wait(Client& client, const Request& request) const;
  void queue(Client& client, const Request& request) const;

  /// True if the request is a link's checkpoint, which is then answered (dispatcher_proxy.cc).
  bool answer_checkpoint(Session& session, std::span<const std::string_view> args) const;
  Session::Wait dispatch(Session& session, Request& request, Turn& turn);
  /// Forwards the request if it is for another node; nullopt: it isn't (dispatcher_proxy.cc).
  /// `even_here`: also if it is for this one, for whom it then comes back until it can be served.
  std::optional<Session::Wait> forward(Session& session, std::span<const std::string_view> args,
                                       bool even_here, Turn& turn);
  /// Queues, parks or runs a request that refusal() has let through.
  Session::Wait proceed(Session& session, const Request& request, ReplyWriter& reply, Turn& turn);
  Session::Wait run(Session& session, const Request& request, Turn& turn);
  Session::Wait begin_wait(Client& client);
  bool serve_waiter(const std::shared_ptr<Waiter>& waiter, const std::string& key, Turn& turn);
  static RunLock lock_of_transaction(const Client& client, const Request& exec);
  /// Runs an admitted request and appends its reply. False, with no reply, if it missed rows.
  bool answer(Client& client, const Request& request, std::string* output, Turn& turn);
  static Session::Wait wait_for_rows(Session& session, Turn& turn);
  void call(Client& client, const Request& request, ReplyWriter& reply, Turn& turn);
  void call_transaction(Client& client, const Request& exec, ReplyWriter& reply, Turn& turn);
  bool load_transaction(Client& client, Tick& tick) const;
  void account(Client& client, const Request& request, std::string_view reply,
               std::chrono::nanoseconds elapsed, Turn& turn);
  void account_slot(const Request& request, size_t reply_bytes, std::chrono::nanoseconds elapsed,
                    Turn& turn);
  void reject(Client& client, const Request& request, std::string_view error, ReplyWriter& reply,
              Turn& turn);

  // Requests that are executed together (dispatcher_series.cc).
  /// As run(), with those that follow in the pipeline. Nullopt: nothing was done, and it runs alone.
  std::optional<Session::Wait> run_series(Session& session, const Request& request, Turn& turn);
  bool may_begin_series(const Client& client, const Request& request, const Turn& turn) const;
  void gather_series(const Session& session, const Request& request, const Turn& turn);
  /// The replies begin at `mark` in the session's output.
  void end_series(Session& session, Request request, size_t mark, Turn& turn);

  // While the stored data are over their limit (dispatcher_eviction.cc).
  enum class Room : uint8_t { kEnough, kAwait, kNone };
  Room find_room(const Session& session, const Request& request, const Turn& turn) const;
  bool is_refused_when_full(const Client& client, const Request& request) const;

  // Requests that run scripts (dispatcher_scripts.cc).
  void note_scripts(const Client& client, Request& request, Turn& turn) const;
  /// In a turn that is shut out. Nullopt: the request may run. Empty: it waits.
  std::optional<std::string_view> busy_refusal(const Request& request, const Turn& turn) const;
  /// On the I/O thread. kNone: it is answered.
  Session::Wait try_scripts(Session& session, const Request& request, Turn& turn);
  /// On a worker. False, with nothing done, if the request would no longer be admitted.
  bool finish_scripts(Client& client, const Request& request, std::string* output, Turn& turn);
  bool is_still_admitted(Client& client, const Request& request, Turn& turn) const;
  void begin_attempt(ScriptAttempt::Mode mode, uint32_t seed, Client& client, Turn& turn);
  /// As answer(). If true, ScriptAttempt::finish() is next.
  bool attempt(ScriptAttempt::Mode mode, uint32_t seed, Client& client, Request request,
               std::string* output, Turn& turn);

  ServerContext& server_;
  ScriptAttempt attempt_;
  std::set<std::string> unserved_keys_;
  Series series_;
  std::vector<size_t> series_bytes_;  // where each of its requests ends in Session::following_
  std::vector<std::string_view> peeked_;
};

}  // namespace syntropy
