// ScriptAttempt: one try at a request that runs scripts. It connects their handlers with the
// ScriptRunner (server/dispatch/script_runner.h), and holds back what they do outside of the tick.
//
// Invariant: however often a request is tried, only the last try has effects outside of the tick.
// Only a final try that meets a locked key leaves its statistics, and its lines for MONITOR.
//
// Thread safety: one thread.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "server/services/stats/stats.h"

namespace syntropy {

struct Client;
struct CommandSpec;
struct Config;
struct Routing;

class ScriptAttempt {
 public:
  enum class Mode : uint8_t {
    kTentative,  // gives up at a row that isn't in memory, or after kTentativeUs
    kRehearsal,  // only brings rows into memory: no lock, no writes, no reply
    kFinal,      // behind the closed ScriptGate, until it ends or is killed
  };
  static constexpr uint64_t kTentativeUs = 10'000;

  Mode mode = Mode::kTentative;
  const Config* config = nullptr;
  const Routing* routing = nullptr;  // null outside of a cluster, and until the node knows one
  ThreadStats* stats = nullptr;
  /// Runs an admitted command of a script, and appends its reply.
  std::function<void(Client&, const CommandSpec&, std::span<const std::string_view>, std::string*)>
      run;
  uint64_t deadline_us = 0;    // monotonic; 0: set when a script first looks at the time
  uint32_t seed = 0;           // of the next script
  bool in_script = false;      // the command at hand is called by a script
  bool error_counted = false;  // the script's error reply is that of a command
  /// The request is EXEC, and the runner puts its transaction back if this try is given up.
  bool keeps_transaction = false;

  /// Calls `effect` now if the attempt is final, and otherwise in finish().
  void once(std::function<void()> effect, size_t bytes);
  /// The same for a command's statistics.
  void count(ServerStats& to, size_t command, std::chrono::nanoseconds elapsed, Outcome outcome);
  void count(Stat stat, uint64_t amount);

  /// Calls `send` in finish(), unless the writes before it are rolled back.
  void publish(std::function<void()> send, size_t bytes);
  size_t publications() const { return publications_.size(); }
  void keep_publications(size_t count) { publications_.resize(count); }

  /// Of all that is held back.
  size_t held_bytes() const { return held_bytes_; }
  /// This try was the last one.
  void finish(ServerStats& to);
  /// It wasn't.
  void discard();

 private:
  struct Counted {
    size_t command;
    std::chrono::nanoseconds elapsed;
    Outcome outcome;
  };

  std::vector<Counted> commands_;
  std::vector<std::pair<Stat, uint64_t>> amounts_;
  std::vector<std::function<void()>> effects_;
  std::vector<std::function<void()>> publications_;
  size_t held_bytes_ = 0;
};

}  // namespace syntropy
