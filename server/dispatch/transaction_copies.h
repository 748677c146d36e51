// TransactionCopies: the commands of a transaction that copy a large value: RENAME, RENAMENX, MOVE and
// COPY. A worker spools them first. The transaction then runs in one short tick, where each of them
// only commits its spool.
//
// A copy qualifies if no earlier command of the transaction writes its source, and no later one names its
// target. A later one may set the target's expiry, unless fields expire too. If the source has changed
// all the same, the copy runs as any other command.
//
// Thread safety: the client's thread. An object belongs to one worker.
#pragma once

#include <cstddef>
#include <map>
#include <vector>

#include "server/dispatch/spooled_command.h"

namespace syntropy {

class TransactionCopies {
 public:
  static constexpr size_t kMaxCopies = 8;

  /// The places in the client's queue of the copies that qualify, and are too long for one tick.
  /// `tick` has begun a command, and holds the lock.
  static std::vector<size_t> find(const Client& client, Tick& tick);

  /// Spools those copies, and locks all keys of the transaction against writers. False: another spool
  /// has one of the keys. The calling thread must not hold the keyspace's lock.
  bool prepare(ServerContext& server, Client& client, const Turn& turn);

  /// Once the transaction holds the keyspace's lock exclusively.
  void unlock_keys();
  /// Runs the command at that place of the queue, and writes its reply. False: it has no spool that is
  /// still valid, and nothing is done.
  bool commit(size_t place, Tick& tick, ReplyWriter& reply);
  /// After the transaction's last command.
  void finish(Tick& tick);

 private:
  std::map<size_t, SpooledCommand> copies_;  // by their places
};

}  // namespace syntropy
