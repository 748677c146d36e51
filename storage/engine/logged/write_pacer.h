// WritePacer: slows writers down while a write-back is under way, so that they seldom have to stop.
//
// The *fill* says how much of its limit the active segment has used: 0 at first, and 1 when no write
// may be added. A write waits for a time that grows with its own share of the room that is left. So
// under any load the room shrinks exponentially, by about e^4 in the time of one write-back.
//
// Thread safety: a value.
#pragma once

#include <algorithm>
#include <chrono>
#include <utility>

namespace syntropy {

class WritePacer {
 public:
  using Duration = std::chrono::duration<double, std::micro>;

  /// The segment is frozen at this fill, if no other one is waiting for its write-back.
  static constexpr double kFreezeFill = 0.8;
  /// Below this fill no write waits.
  static constexpr double kPacedFill = 0.5;
  static constexpr Duration kMaxDelay = std::chrono::milliseconds(20);

  /// How long the last write-back of a full segment took.
  void set_write_back_time(Duration time) { write_back_time_ = time; }

  /// How long to wait after a write that has raised the fill by `growth`, to `fill`. Waits that are
  /// too short to sleep are added up.
  Duration delay(double fill, double growth) {
    constexpr Duration kMinDelay = std::chrono::microseconds(500);
    if (fill < kPacedFill || growth <= 0) return {};
    owed_ += write_back_time_ / 4 * (growth / std::max(1 - fill, growth));
    if (owed_ < kMinDelay) return {};
    return std::min(std::exchange(owed_, {}), kMaxDelay);
  }

 private:
  Duration write_back_time_ = std::chrono::seconds(1);
  Duration owed_ = {};
};

}  // namespace syntropy
