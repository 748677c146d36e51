// SessionPool: the connections on which a program sends commands to its embedded node.
//
// Each is a pair of sockets within the process, so a command takes the path of any client's: scripts,
// waiting, the proxy and the relay of a replica set all work.
//
// Invariant: no command changes the state of a pooled connection.
//
// Thread safety: any thread.
#pragma once

#include <functional>
#include <mutex>
#include <utility>
#include <vector>

#include "server/public/syntropy/command.h"
#include "server/system/descriptor.h"

namespace syntropy {

class SessionPool {
 public:
  /// Takes over a socket that doesn't block. `readonly`: as after READONLY.
  /// `is_listed`: it is for a client library, and counts as a client.
  using Serve = std::function<void(Descriptor socket, bool readonly, bool is_listed)>;

  SessionPool(Serve serve, bool reads_own_copy)
      : serve_(std::move(serve)), reads_own_copy_(reads_own_copy) {}

  /// A session of the caller's own. kUnavailable: there are no descriptors left.
  Result<NodeSession> open(bool readonly = false);
  /// As the functions of Node with these names.
  Result<int> connect();
  Result<CommandReply> execute(const CommandWords& command);
  Result<CommandReply> transact(const std::vector<CommandWords>& commands);

 private:
  Result<int> open_socket(bool readonly, bool is_listed);
  Result<CommandReply> borrow(const std::function<Result<CommandReply>(NodeSession&)>& use);

  const Serve serve_;
  const bool reads_own_copy_;
  std::mutex mutex_;  // guards idle_
  std::vector<NodeSession> idle_;
};

}  // namespace syntropy
