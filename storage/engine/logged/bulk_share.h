// BulkShare: bounds the memory that bulk work (storage/engine/bulk_work.h) has in the dirty set.
//
// The active segment is written back as soon as bulk work has added `segment_bytes` to it. Bulk work
// should wait while that segment and those being written back hold several times as much.
//
// An early write-back also writes the clients' dirty rows, which they may soon change again. So what
// clients add to the segment between two bulk writes is subtracted from the bulk work's bytes. Busy
// clients then keep their long segments.
//
// Thread safety: the const functions from any thread. The others from one thread at a time, but
// note_written_back() may run beside note_write().
#pragma once

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <utility>

namespace syntropy {

class BulkShare {
 public:
  explicit BulkShare(uint64_t segment_bytes)
      : segment_bytes_(static_cast<int64_t>(segment_bytes)) {}

  /// A write has changed the memory of the active segment by `growth` bytes.
  void note_write(int64_t growth, bool is_bulk) {
    if (is_bulk) {
      active_bytes_ += growth - std::exchange(clients_bytes_, 0);
    } else if (growth > 0) {
      // Capped, because writes long before the bulk work say nothing about the clients now.
      clients_bytes_ = std::min(clients_bytes_ + growth, segment_bytes_ / 4);
    }
  }
  /// The active segment is frozen, and an empty one begins.
  void note_frozen() { frozen_bytes_ += std::max<int64_t>(active_bytes_.exchange(0), 0); }
  /// No segment is frozen any more.
  void note_written_back() { frozen_bytes_ = 0; }

  bool wants_write_back() const { return active_bytes_ >= segment_bytes_; }
  bool must_wait() const {
    return std::max<int64_t>(active_bytes_, 0) + frozen_bytes_ >= kMaxSegments * segment_bytes_;
  }

 private:
  // The first write-back may take long, because it also has what clients wrote before.
  static constexpr int64_t kMaxSegments = 4;

  const int64_t segment_bytes_;
  int64_t clients_bytes_ = 0;  // added since the last bulk write
  std::atomic<int64_t> active_bytes_{0};
  std::atomic<int64_t> frozen_bytes_{0};
};

}  // namespace syntropy
