// Rehearsal: runs scripts without the keyspace's lock, only to bring the rows that they read into
// memory. A command that would write looks its keys up instead, and answers 1. So a script may take
// another path than it will later, which costs time and nothing else.
//
// It ends when the scripts have read nothing new from the store for ScriptAttempt::kTentativeUs, or
// after `busy-reply-threshold`.
//
// Thread safety: one thread, which may block.
#pragma once

#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "server/execution/command.h"
#include "server/execution/context.h"
#include "server/services/scripts/script_attempt.h"

namespace syntropy {

class Rehearsal {
 public:
  /// The client's attempt must be in the mode kRehearsal. This sets its `run`.
  Rehearsal(ServerContext& server, Client& client);
  Rehearsal(const Rehearsal&) = delete;
  Rehearsal& operator=(const Rehearsal&) = delete;

  /// Of a script, or of another command of its transaction.
  void rehearse(const CommandSpec& spec, std::span<const std::string_view> args);

 private:
  void run(const CommandSpec& spec, std::span<const std::string_view> args, std::string* reply);
  void note_progress(std::span<const std::string_view> args);

  ServerContext& server_;
  Client& client_;
  const uint64_t now_ms_;
  uint64_t end_us_;           // monotonic
  uint64_t looked_us_ = 0;    // when cache_misses_ was read
  uint64_t cache_misses_;     // of all threads
  std::vector<bool> seen_;    // hashes of the commands so far
  std::optional<Tick> tick_;  // of the commands; never committed
};

}  // namespace syntropy
