// Dispatcher: takes each request of a session through its steps, in the tick of the calling thread.
//
//   resolve()  ->  Forwarder  ->  admit()  ->  SeriesRunner, ScriptRunner or CommandRunner
//                  (a client of   queue, park,         |
//                  the proxy)     or reject            v
//                                               BlockedClients, end_request()
//
// It decides only where an admitted request runs: here, or on a worker. There a long write goes to a
// SpoolRunner, and a read of a copy that is not complete yet to a CopyReader.
//
// Thread safety: one per thread; all share the ServerContext.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "server/dispatch/blocked_clients.h"
#include "server/dispatch/script_runner.h"
#include "server/dispatch/series_runner.h"
#include "server/dispatch/session.h"

namespace syntropy {

class Dispatcher {
 public:
  explicit Dispatcher(ServerContext& server)
      : server_(server), commands_(server), scripts_(server), series_(server), blocked_(server) {}

  /// On the I/O thread: executes requests until the input is used up, the session is parked, the turn
  /// is spent or the connection must close. `fresh` are bytes just received; what is left is kept.
  void run(Session& session, std::string_view fresh, Turn& turn);

  /// On a worker: executes the session's worker_request(), and blocks until the reply may leave. Returns
  /// the reply. Nullopt: nothing was done, because the request must wait or go to another node. The
  /// I/O thread then repeats it.
  std::optional<std::string> run_on_worker(Session& session, Turn& turn);

  /// Ends a request that has waited for elements or replicas. Returns what the client is sent for
  /// `reply`.
  std::string end_wait(Session& session, std::string reply, ThreadStats& stats) const;

  BlockedClients& blocked_clients() { return blocked_; }

 private:
  using Wait = Session::Wait;

  // Those that return a Wait return kNone if the request is answered.
  Wait execute(Session& session, Turn& turn);
  /// Nullopt: the request runs here.
  std::optional<Wait> relay(Session& session, Turn& turn);
  bool answer_non_command(Session& session) const;
  Wait admit_and_run(Session& session, Request& request, Turn& turn);
  /// Nullopt: the request stays here.
  std::optional<Wait> forward(Session& session, const Request& request, bool even_here, Turn& turn);
  bool login_must_wait(Client& client, const Request& request) const;
  bool needs_worker(const Client& client, const Request& request, const Turn& turn) const;
  Wait run_admitted(Session& session, const Request& request, Turn& turn);
  Answer run_single(Session& session, const Request& request, Turn& turn);
  /// On a worker. False: nothing was done.
  bool run_long(Client& client, const Request& request, std::string* output, Turn& turn);

  ServerContext& server_;
  CommandRunner commands_;
  ScriptRunner scripts_;
  SeriesRunner series_;
  BlockedClients blocked_;
};

}  // namespace syntropy
