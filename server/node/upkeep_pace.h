// UpkeepPace: when a server's timer runs, and which rounds do all the upkeep.
//
// A node *rests* when it has had no command and no commit for a while. Its upkeep then finds nothing new, so
// it runs seldom. A commit or wake() ends the rest at once, and any other command at the next round.
//
// Thread safety: begin_round() and is_resting() on the timer's thread; the rest on any thread.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <utility>

#include "storage/keyspace/commit/commit_listener.h"
#include "storage/keyspace/commit/commit_view.h"

namespace syntropy {

class UpkeepPace final : public CommitListener {
 public:
  /// Longer than any upkeep waits for things to calm down.
  static constexpr uint64_t kQuietMs = 10'000;
  /// Between two rounds of a resting standalone node.
  static constexpr uint64_t kRestingRoundMs = 2500;
  /// Between two rounds that do all the upkeep of a resting node.
  static constexpr uint64_t kRestingUpkeepMs = 10'000;

  /// `end_rest` has the timer run soon. It is called on any thread, also under the keyspace's lock.
  explicit UpkeepPace(std::function<void()> end_rest) : end_rest_(std::move(end_rest)) {}

  /// `now_ms` is monotonic, and `commands` counts those so far.
  /// Returns whether this round does all the upkeep.
  bool begin_round(uint64_t now_ms, uint64_t commands) {
    const bool has_served = std::exchange(commands_, commands) != commands;
    if (is_stirred_.exchange(false) || has_served) active_ms_ = now_ms;
    is_resting_ = now_ms - active_ms_ >= kQuietMs;
    if (is_resting() && now_ms - upkeep_ms_ < kRestingUpkeepMs) return false;
    upkeep_ms_ = now_ms;
    return true;
  }
  bool is_resting() const { return is_resting_ && !is_stirred_; }

  /// Something may have brought work.
  void wake() {
    if (!is_stirred_ && !is_stirred_.exchange(true) && is_resting_) end_rest_();
  }

  void committed(const CommitView& commit, bool /*written*/) override {
    if (commit.has_writes()) wake();
  }

 private:
  const std::function<void()> end_rest_;
  std::atomic<bool> is_stirred_{true};
  std::atomic<bool> is_resting_{false};
  uint64_t commands_ = 0;
  uint64_t active_ms_ = 0;
  uint64_t upkeep_ms_ = 0;
};

}  // namespace syntropy
