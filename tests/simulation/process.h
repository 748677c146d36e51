// Process: one life of a simulated node. What was under way when it ends never happens; what
// happens while it is halted (SIGSTOP), or blocked by its disk, waits in order.
//
// Thread safety: none.
#pragma once

#include <algorithm>
#include <deque>
#include <functional>
#include <memory>
#include <utility>
#include <vector>

#include "storage/base/clock.h"
#include "tests/support/memory_network.h"

namespace syntropy::testing {

class Process {
 public:
  explicit Process(MemoryNetwork& network) : network_(network) {}

  bool stopped() const { return is_halted_ || is_blocked_; }
  bool is_halted() const { return is_halted_; }
  bool is_blocked() const { return is_blocked_; }
  void stop() { is_halted_ = true; }
  /// `first` comes before what was held: clients are as quick as the node's own timers.
  void resume(const std::function<void()>& first) {
    is_halted_ = false;
    first();
    run_held();
  }
  /// A call to the disk doesn't return. The job that has made the call still runs to its end.
  void block() { is_blocked_ = true; }
  /// While blocked: what that job does behind its call. It comes before all that was held.
  void after_block(std::function<void()> rest) { after_block_.push_back(std::move(rest)); }
  void unblock() {
    is_blocked_ = false;
    for (const auto& rest : std::exchange(after_block_, {})) rest();
    run_held();
  }

  /// Now, or when the process goes on.
  void run(std::function<void()> job) {
    if (!stopped() && held_.empty()) return job();
    held_.push_back(std::move(job));
  }
  /// As run(), in so many milliseconds, unless the process has ended by then.
  void in(TimeMs ms, std::function<void()> job) {
    meanwhile_in(ms, [this, job = std::move(job)]() mutable { run(std::move(job)); });
  }
  /// In so many milliseconds, even if the process is stopped then; never if it has ended.
  template <class Job>
  void meanwhile_in(TimeMs ms, Job job) {
    network_.at(network_.now() + ms,
                [alive = std::weak_ptr(alive_), job = std::move(job)]() mutable {
                  if (!alive.expired()) job();
                });
  }
  MemoryNetwork& network() { return network_; }

 private:
  void run_held() {
    while (!stopped() && !held_.empty()) {
      const auto job = std::move(held_.front());
      held_.pop_front();
      job();
    }
  }

  MemoryNetwork& network_;
  std::shared_ptr<int> alive_ = std::make_shared<int>();
  std::deque<std::function<void()>> held_;
  std::vector<std::function<void()>> after_block_;
  bool is_halted_ = false;
  bool is_blocked_ = false;
};

/// Why a process stands still, which its clocks tell apart.
enum class Halt : uint8_t {
  kStopped,    // SIGSTOP: all clocks go on
  kSuspended,  // its machine sleeps: the monotonic clock stands still
  kFrozen,     // a hypervisor holds its machine, and sets the date when it lets go: so does boot time
};

/// A node's clocks: they run as the network's time does, but for halts; the date is what somebody has
/// set.
class SimClock final : public Clock {
 public:
  static constexpr uint64_t kWallStartMs = 1'700'000'000'000;

  explicit SimClock(const MemoryNetwork& network) : network_(network) {}

  uint64_t wall_us() const override {
    return (kWallStartMs + network_.now() + static_cast<uint64_t>(ahead_ms_)) * 1000;
  }
  uint64_t monotonic_us() const override {
    return since_start_us(monotonic_lost_ms_, halt_ != Halt::kStopped);
  }
  uint64_t boottime_us() const override {
    return since_start_us(boottime_lost_ms_, halt_ == Halt::kFrozen);
  }
  /// Clock::lease_ms() with the zero of the network's time, which is another one than the clock's.
  TimeMs transport_ms() const { return lease_ms() - kMonotonicStartMs; }

  void halt(Halt halt) {
    halt_ = halt;
    halted_at_ = network_.now();
  }
  void go_on() {
    const TimeMs lost_ms = network_.now() - halted_at_;
    if (halt_ != Halt::kStopped) monotonic_lost_ms_ += lost_ms;
    if (halt_ == Halt::kFrozen) boottime_lost_ms_ += lost_ms;
    halt_ = Halt::kStopped;
  }

  /// How far the wall clock is ahead; negative: behind.
  void set_ahead_ms(int64_t ms) { ahead_ms_ = ms; }
  /// The same, in the midst of its life.
  void jump_to_ms(int64_t ahead_ms) {
    set_ahead_ms(ahead_ms);
    set_at_ = network_.now();
  }
  /// When it jumped last; 0: never.
  TimeMs set_at() const { return set_at_; }
  int64_t ahead_ms() const { return ahead_ms_; }

 private:
  static constexpr uint64_t kMonotonicStartMs = 123'456;

  uint64_t since_start_us(TimeMs lost_ms, bool stands) const {
    const TimeMs now = stands ? halted_at_ : network_.now();
    return (now + kMonotonicStartMs - lost_ms) * 1000;
  }

  const MemoryNetwork& network_;
  int64_t ahead_ms_ = 0;
  TimeMs set_at_ = 0;
  Halt halt_ = Halt::kStopped;  // the one under way, or none that a clock would notice
  TimeMs halted_at_ = 0;
  TimeMs monotonic_lost_ms_ = 0;
  TimeMs boottime_lost_ms_ = 0;
};

}  // namespace syntropy::testing
