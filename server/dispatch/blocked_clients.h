// BlockedClients: serves the clients that wait for elements (server/services/clients/waiters.h), in
// the tick that has filled their keys. They may be clients of any I/O thread.
//
// Thread safety: one per I/O thread.
#pragma once

#include <set>
#include <string>

#include "server/dispatch/command_runner.h"
#include "server/services/clients/waiters.h"

namespace syntropy {

class BlockedClients {
 public:
  explicit BlockedClients(ServerContext& server) : server_(server) {}

  /// Runs the requests of the clients whose keys have elements, into Turn::served.
  void serve(Turn& turn);
  /// Signals the keys again whose waiters were not admitted, as during a pause, or whose keys were locked.
  void retry();

 private:
  /// True if the waiter has left its queue.
  bool serve_one(const WaiterPtr& waiter, const std::string& key, Turn& turn);
  /// Ends the wait with NOPERM if the waiter's user may no longer send the request. True if the waiter has
  /// left its queue.
  bool deny(const WaiterPtr& waiter, Client& stand_in, const Request& request, Turn& turn);

  ServerContext& server_;
  std::set<std::string> unserved_keys_;
};

}  // namespace syntropy
