// SpoolRunner: runs a long write on a worker, so that only the clients of its keys wait for it. That is one
// command (spooled_command.h), or a transaction that copies large values (transaction_copies.h).
//
// Thread safety: one worker, on the thread of its turn.
#pragma once

#include <cstdint>
#include <string>

#include "server/dispatch/command_runner.h"
#include "storage/keyspace/spool/spool_writer.h"

namespace syntropy {

class SpoolRunner {
 public:
  explicit SpoolRunner(ServerContext& server) : server_(server), commands_(server) {}

  /// Whether the request may go to a spool now, if it turns out to be long.
  static bool may_spool(const ServerContext& server, const Request& request) {
    return (request.all_flags & kSpools) != 0 && server.keyspace.can_spool();
  }

  /// Writes the reply to `output`, which is empty; the caller then commits the turn's tick.
  /// False, with nothing done: the request must wait for a key, or is no longer admitted.
  bool run(Client& client, const Request& request, std::string* output, Turn& turn) const;

 private:
  enum class Try : uint8_t {
    kAnswered,
    kStale,     // a key has changed meanwhile
    kUnfit,     // the command needs an ordinary tick
    kMustWait,  // on its I/O thread
  };

  bool run_transaction(Client& client, const Request& exec, std::string* output, Turn& turn) const;
  Try try_once(Client& client, const Request& request, std::string* reply, Turn& turn) const;
  Try commit(SpoolWriter& spool, Client& client, const Request& request, std::string* reply,
             Turn& turn) const;
  void await_turn() const;

  ServerContext& server_;
  CommandRunner commands_;
};

}  // namespace syntropy
