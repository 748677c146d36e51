// LogTail: the newest bytes of a member's log, in memory. The leader sends from here, a follower replays from
// here, and after a failed sync they are written to the disk again.
//
// Thread safety: any thread. One thread at a time appends or truncates.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>

namespace syntropy {

class LogTail {
 public:
  /// It keeps about so many bytes, and all that are not synced.
  static constexpr uint64_t kKeptBytes = uint64_t{4} << 20;

  /// `bytes` begin at `offset`, which is where the tail ends unless it is empty.
  void append(uint64_t offset, std::string_view bytes);
  /// Frees the oldest bytes, but none from `synced` on.
  void trim(uint64_t synced);
  /// Drops the bytes from `offset` on.
  void truncate(uint64_t offset);
  /// At most `max_bytes` from `offset` on. nullopt: the byte at `offset` is not here.
  std::optional<std::string> read(uint64_t offset, uint64_t max_bytes) const;

 private:
  struct Chunk {
    uint64_t begin = 0;
    std::string bytes = {};

    uint64_t end() const { return begin + bytes.size(); }
  };

  mutable std::mutex mutex_;  // guards chunks_
  std::deque<Chunk> chunks_;  // adjacent, and none is empty
};

}  // namespace syntropy
