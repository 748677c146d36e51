// DiskReserve: the rule for how much of its volume a node keeps free (docs/internals/durability.md).
//
// A deletion takes space before it frees any: for its commit, for a write-back and for a compaction.
// So a node refuses writes that add data while that space is still there. The default reserve is
//
//   the margin          an eighth of the volume, within 8..256 MiB, and at most a quarter
//   + one compaction    the size of the store, up to 32 files or a fiftieth of it, whichever is more
//
// Half of the margin is *ballast*: a file that keeps other programs from taking the last bytes. The
// node gives up the ballast when nothing else is left, but for a quarter, which is for its next start.
//
// The owner measures the volume several times a second. In between, each admitted write is charged.
// No I/O, no clock.
//
// Thread safety: measure() from one thread at a time; the rest from any thread.
#pragma once

#include <atomic>
#include <cstdint>
#include <optional>

namespace syntropy {

/// A volume and the store on it, at one moment.
struct DiskUse {
  uint64_t volume_bytes = 0;
  uint64_t free_bytes = 0;     // without the ballast
  uint64_t ballast_bytes = 0;  // that the file has now
  uint64_t stored_bytes = 0;   // the table files, and what is still to be written to them
  bool is_rewriting = false;   // a write-back or a compaction holds space that it will give back
};

class DiskReserve {
 public:
  struct Options {
    std::optional<uint64_t> bytes = {};        // disk-reserve; unset: the default; 0: none
    uint64_t file_bytes = uint64_t{64} << 20;  // of the largest table files
  };

  /// The largest write buffer of which the ballast can take two write-backs.
  static uint64_t max_write_buffer_bytes(uint64_t volume_bytes);
  /// The space that a compaction of so many stored bytes needs at a time.
  static uint64_t compaction_bytes(uint64_t stored_bytes, const Options& options);

  /// Until the first call there is no limit.
  void measure(const DiskUse& use, const Options& options);

  /// Writes that add data are refused.
  bool is_full() const { return room_bytes() <= 0; }
  /// Less than a margin is left above the reserve, so dead rows should give up their space now.
  bool is_low() const { return room_bytes() <= margin_bytes_.load(std::memory_order_relaxed); }
  /// The reserve is within reach of one request. Until then nobody needs refuses() and charge().
  bool is_near() const { return room_bytes() < kNearBytes; }
  /// Half of the reserve is gone. The node takes no more rows from other sites.
  bool is_spent() const { return is_spent_.load(std::memory_order_relaxed); }

  /// Whether a write that adds so many bytes is refused: the disk is full, or the write is too large.
  bool refuses(uint64_t bytes) const;
  /// Counts an admitted write of so many bytes until the next measure().
  void charge(uint64_t bytes);

  /// What is free above the reserve. Negative: the reserve is in use.
  int64_t room_bytes() const { return room_bytes_.load(std::memory_order_relaxed); }
  uint64_t reserve_bytes() const { return reserve_bytes_.load(std::memory_order_relaxed); }
  /// The size that the ballast should have.
  uint64_t ballast_bytes() const { return ballast_bytes_.load(std::memory_order_relaxed); }
  /// The part of the ballast that a running node never gives up.
  uint64_t start_bytes() const { return static_cast<uint64_t>(margin_bytes_.load()) / 8; }

 private:
  static constexpr int64_t kNearBytes = int64_t{2} << 30;

  std::atomic<int64_t> room_bytes_{INT64_MAX};
  std::atomic<int64_t> margin_bytes_{0};
  std::atomic<uint64_t> reserve_bytes_{0};
  std::atomic<uint64_t> ballast_bytes_{0};
  std::atomic<bool> is_spent_{false};
  bool was_full_ = false;  // at the last measure()
};

}  // namespace syntropy
