// ScriptGate: keeps I/O threads away from the keyspace's lock while a long script holds it, so that
// they can answer BUSY and SCRIPT KILL.
//
// Each tick of an I/O thread asks for a Pass. A worker makes a Closure before it runs a script
// without a time limit.
//
// Invariants:
//   1. While a Closure exists, no Pass is valid, and there is no other Closure.
//   2. A script that kill() has accepted writes nothing.
//
// Thread safety: any thread.
#pragma once

#include <atomic>
#include <cstdint>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace syntropy {

class ScriptGate {
 public:
  /// Never waits. A tick whose pass isn't valid must not touch rows.
  class Pass {
   public:
    explicit Pass(ScriptGate& gate);
    ~Pass();
    Pass(const Pass&) = delete;
    Pass& operator=(const Pass&) = delete;
    bool is_valid() const { return is_valid_; }

   private:
    ScriptGate& gate_;
    bool is_valid_;
  };

  /// Waits for other closures and for valid passes. The thread must not hold the keyspace's lock.
  class Closure {
   public:
    explicit Closure(ScriptGate& gate);
    ~Closure() { gate_.closed_ = false; }
    Closure(const Closure&) = delete;
    Closure& operator=(const Closure&) = delete;

   private:
    ScriptGate& gate_;
    const std::lock_guard<std::mutex> turn_;
  };

  struct Running {
    bool is_function = false;
    std::string name;  // of the function, or the script's SHA
    std::vector<std::string> command;
    uint64_t since_us = 0;  // monotonic
  };

  // For the script behind the closed gate.
  void begin(Running running);
  void end();
  /// False if it was killed.
  bool begin_write();
  bool is_killed() const { return state_.load(std::memory_order_relaxed) == State::kKilled; }

  bool is_closed() const { return closed_.load(std::memory_order_relaxed); }
  std::optional<Running> running() const;
  /// The BUSY error if a script has run for `threshold_ms`, which isn't 0. Otherwise empty.
  std::string_view busy_error(uint64_t now_us, int64_t threshold_ms) const;
  /// FUNCTION KILL or SCRIPT KILL. Returns the error reply; empty if the script will end.
  std::string_view kill(bool is_function);

  /// The node is ending: from now on scripts on workers stop, and are rolled back.
  void shut_down() { shut_down_ = true; }
  bool is_shut_down() const { return shut_down_.load(std::memory_order_relaxed); }

 private:
  enum class State : uint8_t { kReading, kWriting, kKilled };

  void leave();

  std::atomic<uint32_t> passes_{0};
  std::atomic<bool> closed_{false};
  std::atomic<bool> shut_down_{false};
  std::atomic<State> state_{State::kReading};
  std::mutex turns_;          // held by the Closure
  mutable std::mutex mutex_;  // guards running_
  std::optional<Running> running_;
};

}  // namespace syntropy
