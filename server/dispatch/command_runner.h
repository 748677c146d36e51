// CommandRunner: runs an admitted request in the tick of the calling thread, writes its reply, and
// accounts for it. It executes EXEC itself.
//
// Thread safety: it has no state of its own. Each call on the thread of its turn.
#pragma once

#include <chrono>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "server/dispatch/turn.h"
#include "server/execution/execution.h"

namespace syntropy {

/// Unless it is kAnswered, the request has left no reply, no write and no statistics.
enum class Answer : uint8_t {
  kAnswered,
  kMissedRows,  // fetch Tick::misses(), and run it again
  kTooLong,     // for an I/O thread, or for one tick if LongCommand::may_spool()
  kLockedKey,   // run it again when a spool has released a key
};

class CommandRunner {
 public:
  /// One executed command: a request, or a part of a transaction, of a script or of a series.
  struct Command {
    const CommandSpec& spec;
    std::span<const std::string_view> args;
    std::optional<uint16_t> slot = std::nullopt;  // of its keys, in a cluster
  };

  explicit CommandRunner(ServerContext& server) : server_(server) {}

  /// Appends the reply to `output`. With kDisk it misses no rows, and is too long only if it
  /// `may_spool`.
  Answer run(Client& client, const Request& request, ReadTier tier, std::string* output, Turn& turn,
             bool may_spool = false) const;
  /// Appends `error`, the reply to a request that was not admitted, and counts it. That aborts the
  /// client's transaction; a refused EXEC discards it.
  void reject(Client& client, const Request& request, const Admission& admission,
              std::string_view error, std::string* output, Turn& turn) const;

  /// Calls the handler. The caller has begun a command of the tick.
  void call(Client& client, const Command& command, ReplyWriter& reply, Turn& turn) const;
  /// Statistics, the command logs, hot keys, the latency monitor and MONITOR. Within a ScriptAttempt,
  /// the first two count only if that try is the last one. If the command has begun to wait, account_wait()
  /// counts and logs its call.
  void account(Client& client, const Command& command, std::string_view reply,
               std::chrono::nanoseconds elapsed, Turn& turn) const;
  /// The client's wait for elements or replicas has ended with `reply`; Client::waiter is still set. An
  /// empty reply counts nothing: the request will run again.
  void account_wait(Client& client, std::string_view reply, ThreadStats& stats) const;

 private:
  void call_transaction(Client& client, const Request& exec, ReadTier tier, std::string* output,
                        Turn& turn) const;
  void count_call(Client& client, const CommandSpec& spec, std::string_view reply,
                  std::chrono::nanoseconds elapsed, ThreadStats& slot) const;
  static void count_keys(Client& client, const CommandSpec& spec, Turn& turn);
  void log_call(Client& client, const Command& command, size_t reply_bytes,
                std::chrono::nanoseconds elapsed, uint64_t now_ms) const;
  void note_traffic(Client& client, const Command& command, size_t reply_bytes,
                    std::chrono::nanoseconds elapsed, uint64_t now_ms) const;
  static void log(SlowLog& to, Client& client, const Command& command, uint64_t amount,
                  uint64_t now_ms);

  ServerContext& server_;
};

/// If `reply` is an error, counts it for a command whose call has been counted already. `spec` may
/// be null.
void count_late_reply(ServerStats& to, ThreadStats& stats, const CommandSpec* spec,
                      std::string_view reply);

}  // namespace syntropy
