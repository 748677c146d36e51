// WritePacer: slows writers down a little at a time, so that they seldom have to stop. Two things may
// fall behind them.
//
// The write-back. The *fill* says how much of its limit the active segment has used: 0 at first, and 1
// when no write may be added. While a write-back is under way, a write waits for a time that grows
// with its own share of the room that is left. So under any load the room shrinks exponentially, by
// about e^2 in the time of one write-back. The segment's last part is a reserve for a write-back that
// takes longer than the one before. Writers fill it at a low, fixed rate. A write-back of patch chains
// may write many buffers' worth of rows. All these times then grow with it.
//
// The tables' compactions. Their *backlog* is 0 while they keep up. From then on writers get a limited
// rate, which each further unit of backlog halves. So the rate settles where compactions can follow.
//
// Thread safety: a value.
#pragma once

#include <algorithm>
#include <chrono>
#include <cmath>
#include <cstdint>
#include <utility>

namespace syntropy {

class WritePacer {
 public:
  using Duration = std::chrono::duration<double, std::micro>;

  /// The segment is frozen at this fill, if no other one is waiting for its write-back.
  static constexpr double kFreezeFill = 0.8;
  /// Below this fill no write waits for the write-back.
  static constexpr double kPacedFill = 0.5;
  /// The reserve begins at this fill.
  static constexpr double kReserveFill = 0.9;
  /// Of one write, for each buffer of the write-back, up to kMaxStretch of them.
  static constexpr Duration kMaxDelay = std::chrono::milliseconds(25);
  static constexpr double kMaxStretch = 6;

  /// `buffer_bytes`: the memory of a segment whose fill is 1.
  explicit WritePacer(uint64_t buffer_bytes) : buffer_bytes_(static_cast<double>(buffer_bytes)) {}

  /// The write-back that begins now writes at most so many buffers' worth; at least 1.
  void set_write_back_buffers(uint64_t buffers) { buffers_ = static_cast<double>(buffers); }
  /// How long that write-back has taken, if it was of a full segment.
  void set_write_back_time(Duration time) { time_per_buffer_ = time / buffers_; }

  struct Write {
    double fill = 0;    // after the write
    double growth = 0;  // by which the write has raised the fill
    bool is_writing_back = false;
    double backlog = 0;
  };
  /// How long to wait after the write. Waits that are too short to sleep are added up.
  Duration delay(const Write& write) {
    constexpr Duration kMinDelay = std::chrono::microseconds(500);
    constexpr double kFirstBytesPerUs = 256;
    constexpr double kReserveBytesPerUs = 6;
    if (write.growth <= 0) return {};
    if (write.is_writing_back && write.fill >= kPacedFill) {
      const double room = std::max(kReserveFill - write.fill, write.growth);
      owed_ += buffers_ * std::min(time_per_buffer_ / 2 * (write.growth / room),
                                   Duration(write.growth * buffer_bytes_ / kReserveBytesPerUs));
    }
    if (write.backlog > 0) {
      owed_ += Duration(write.growth * buffer_bytes_ / kFirstBytesPerUs * std::exp2(write.backlog));
    }
    if (owed_ < kMinDelay) return {};
    const double stretch = write.is_writing_back ? std::min(buffers_, kMaxStretch) : 1;
    return std::min(std::exchange(owed_, {}), stretch * kMaxDelay);
  }

 private:
  const double buffer_bytes_;
  double buffers_ = 1;
  Duration time_per_buffer_ = std::chrono::seconds(1);
  Duration owed_ = {};
};

}  // namespace syntropy
