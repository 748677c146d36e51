// CopyReader: answers a read of a large value that RENAME, MOVE or COPY has made, and whose spool is still
// pending. It runs the command on the source of the copy (storage/keyspace/spool/copy_source.h).
//
// Thread safety: can_answer() on the thread of the turn. run() on a worker, because it reads a snapshot.
#pragma once

#include <string>

#include "server/dispatch/command_runner.h"

namespace syntropy {

class CopyReader {
 public:
  explicit CopyReader(ServerContext& server) : server_(server), commands_(server) {}

  /// Whether the request only reads one key, which is such a copy.
  bool can_answer(const Client& client, const Request& request, const Turn& turn) const;

  /// For a request that CommandRunner::run() has just locked out, and whose key it has tracked.
  /// Writes the reply to `output`, which is empty. False, with no reply: it must run again.
  bool run(Client& client, const Request& request, std::string* output, Turn& turn) const;

 private:
  ServerContext& server_;
  CommandRunner commands_;
};

}  // namespace syntropy
