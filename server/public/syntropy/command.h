// syntropy/command.h: Redis commands for a node inside your own program (syntropy/node.h).
//
// In the child of a fork(), a session fails as its node does.
//
// Thread safety: values. A NodeSession belongs to one thread at a time.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "syntropy/status.h"

namespace syntropy {

/// A command's name and its arguments, such as {"HINCRBY", "stock", "apples", "-1"}. Any bytes.
using CommandWords = std::vector<std::string>;

/// A reply as in RESP2: a map is an array of names and values, and a score is a text.
struct CommandReply {
  enum class Type : uint8_t { kNil, kText, kInteger, kError, kArray };

  Type type = Type::kNil;  // kError only within an array, such as the reply of EXEC
  int64_t integer = 0;
  std::string text = {};  // of kText and kError
  std::vector<CommandReply> elements = {};
};

class NodeConnection;

/// Commands that share a connection's state, as SELECT and WATCH need. Node::session() makes one.
class NodeSession {
 public:
  NodeSession(NodeSession&& other) noexcept;
  NodeSession& operator=(NodeSession&& other) noexcept;
  ~NodeSession();

  /// Runs the command with all rights, and waits for its reply. An error has Redis' text, and:
  ///   kUnavailable      the node is closed, or can't serve now; a write may have happened
  ///   kNoSpace          the store is full
  ///   kIoError          the disk fails
  ///   kNotFound         there is no such script or consumer group
  ///   kInvalidArgument  any other error, or a command without exactly one reply, such as SUBSCRIBE
  Result<CommandReply> execute(const CommandWords& command);
  /// Runs the commands between MULTI and EXEC. Returns the array of their replies, or nil if a
  /// watched key has changed. Errors as execute(); if a command can't be queued, none has run.
  Result<CommandReply> transact(const std::vector<CommandWords>& commands);

 private:
  friend class SessionPool;
  explicit NodeSession(int socket);
  Result<CommandReply> pipeline(const std::vector<CommandWords>& commands);

  std::unique_ptr<NodeConnection> connection_;  // null: it has ended
  int socket_;                                  // of the connection, which owns it
};

}  // namespace syntropy
