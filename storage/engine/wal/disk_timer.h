// DiskTimer: times one kind of call to the disk, so that other threads can see a call that doesn't return.
//
// Thread safety: one call is timed at a time. waiting_ms() from any thread, without a lock.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>

namespace syntropy {

class DiskTimer {
 public:
  /// No sound disk is slower. The time that the bytes of a call take at this rate doesn't count.
  static constexpr uint64_t kMinBytesPerMs = 8 * uint64_t{1024};

  void begin(uint64_t bytes) {
    due_ms_.store(now_ms() + bytes / kMinBytesPerMs, std::memory_order_relaxed);
  }
  void end() { due_ms_.store(kIdle, std::memory_order_relaxed); }

  /// Of the call that is under way. 0: there is none.
  uint64_t waiting_ms() const {
    const uint64_t now = now_ms();
    const uint64_t due_ms = due_ms_.load(std::memory_order_relaxed);
    return now > due_ms ? now - due_ms : 0;
  }

 private:
  static constexpr uint64_t kIdle = UINT64_MAX;

  static uint64_t now_ms() {
    const auto now = std::chrono::steady_clock::now().time_since_epoch();
    return static_cast<uint64_t>(now / std::chrono::milliseconds(1));
  }

  std::atomic<uint64_t> due_ms_{kIdle};
};

}  // namespace syntropy
