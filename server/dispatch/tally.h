// Tally: the statistics of one executed command. If the command belongs to a ScriptAttempt, they
// count only if that try is the last one.
//
// Thread safety: the thread that executes the command.
#pragma once

#include <chrono>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "server/commands/table.h"
#include "server/execution/context.h"
#include "server/services/scripts/script_attempt.h"
#include "server/services/stats/redaction.h"
#include "server/services/stats/slowlog.h"

namespace syntropy {

class Tally {
 public:
  /// All outlive this, and the client's attempt.
  Tally(ServerContext& server, ThreadStats& slot, Client& client)
      : server_(server), slot_(slot), client_(client), attempt_(client.attempt) {}

  /// `error`: the error reply with its '-'; empty if the command succeeded.
  void command(const CommandSpec& spec, std::chrono::nanoseconds elapsed,
               std::string_view error) const {
    ServerStats& stats = server_.stats;
    const Outcome outcome = error.empty() ? Outcome::kOk : Outcome::kFailed;
    if (attempt_ == nullptr) {
      if (!error.empty()) stats.record_error(slot_, error.substr(1));
      return stats.record_command(slot_, command_index(spec), elapsed, outcome);
    }
    attempt_->count(stats, command_index(spec), elapsed, outcome);
    if (std::exchange(attempt_->error_counted, false) || error.empty()) return;
    const std::string text(error.substr(1));
    attempt_->once([&stats, &slot = slot_, text] { stats.record_error(slot, text); }, text.size());
  }

  void add(Stat stat, uint64_t amount) const {
    if (attempt_ == nullptr) return slot_.add(stat, amount);
    attempt_->count(stat, amount);
  }

  /// Into the slow log.
  void slow(const CommandSpec& spec, std::span<const std::string_view> args, uint64_t micros,
            uint64_t now_s) const {
    std::vector<std::string_view> storage;
    const std::span<const std::string_view> shown =
        redact_arguments(full_name(spec), args, &storage);
    const auto log = [&server = server_, &client = client_, micros, now_s](const auto& words) {
      server.slowlog.add(words, micros, now_s, client.address, client.shared.copy_name());
    };
    if (attempt_ == nullptr) return log(shown);
    size_t bytes = 0;
    for (const std::string_view word : shown) bytes += word.size();
    attempt_->once(
        [log, copy = std::vector<std::string>(shown.begin(), shown.end())] {
          log(std::vector<std::string_view>(copy.begin(), copy.end()));
        },
        bytes);
  }

 private:
  ServerContext& server_;
  ThreadStats& slot_;
  Client& client_;
  ScriptAttempt* attempt_;
};

}  // namespace syntropy
