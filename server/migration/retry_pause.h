// RetryPause: how long to wait before the next connection. It doubles with each that brought nothing,
// and begins anew with one that did, so that neither side is kept busy by a fault that stays.
// FailedCopies: the same for full copies, which cost the other side far more.
//
// Thread safety: none.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <utility>

#include "server/services/follower.h"

namespace syntropy {

class RetryPause {
 public:
  static constexpr uint64_t kShortestMs = 100;
  static constexpr uint64_t kLongestMs = 5000;

  /// `progressed`: the connection that has just ended brought something that is in the store now.
  uint64_t after(bool progressed) {
    if (progressed) next_ms_ = kShortestMs;
    return std::exchange(next_ms_, std::min(2 * next_ms_, kLongestMs));
  }

 private:
  uint64_t next_ms_ = kShortestMs;
};

class FailedCopies {
 public:
  /// Counts an unfinished copy, and returns the pause. Reasons that differ only in their numbers are
  /// the same. Two reasons that take turns both count up.
  uint64_t after(std::string_view reason) {
    std::string kind(reason);
    std::erase_if(kind, [](char c) { return c >= '0' && c <= '9'; });
    count_ = ++by_reason_[kind];
    return copy_pause_ms(count_);
  }
  /// A copy is whole, so the reasons of the unfinished ones are gone.
  void forget_unfinished() {
    by_reason_.clear();
    count_ = 0;
    max_room_bytes_ = 0;
  }
  /// Counts a whole copy behind which the link broke at once, and returns the pause.
  uint64_t after_unproven() {
    count_ = ++unproven_;
    return copy_pause_ms(count_);
  }
  /// Of the kind that failed last.
  uint64_t count() const { return count_; }

  /// The disk has failed a copy while the store had so much room: its own files and the free space.
  void note_room(uint64_t bytes) { max_room_bytes_ = std::max(max_room_bytes_, bytes); }
  /// Whether that is clearly more room than any failed copy had. Free space alone says nothing: the
  /// store frees some after each failure, and a disk that is too small would get copy after copy.
  bool is_more_room(uint64_t bytes) const {
    return bytes > max_room_bytes_ + std::max(kMinMoreRoomBytes, max_room_bytes_ / 100);
  }

 private:
  static constexpr uint64_t kMinMoreRoomBytes = uint64_t{1} << 20;

  std::map<std::string, uint64_t> by_reason_;
  uint64_t unproven_ = 0;
  uint64_t max_room_bytes_ = 0;
  uint64_t count_ = 0;
};

}  // namespace syntropy
