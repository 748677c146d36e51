// SlotOffsets: for each slot, the offset of the log behind the last record that has changed it.
//
// A reader that has read rows of a slot asks afterwards. Once the log is committed up to that offset,
// so is everything that it has read. So a read doesn't wait for writes to other slots.
//
// The engine tells where a commit ends only once readers see it. So its slots are first noted as kUnderWay,
// which stands for the present end of the engine's log, and afterwards with the offset.
//
// Invariant: a slot is noted before the rows of its record can be read.
//
// Thread safety: of() and end() from any thread; the rest under the keyspace's lock.
#pragma once

#include <algorithm>
#include <array>
#include <atomic>
#include <cstdint>

#include "storage/base/slot.h"
#include "storage/engine/commit_log.h"

namespace syntropy {

class SlotOffsets {
 public:
  static constexpr uint64_t kUnderWay = UINT64_MAX;

  /// The log goes on from `offset`, and any slot may have been changed last.
  void reset(uint64_t offset) {
    for (std::atomic<uint64_t>& slot : slots_) slot.store(0, std::memory_order_relaxed);
    begin_record(offset);
    note_all();
  }
  /// The following notes are of the record that ends at `end`.
  void begin_record(uint64_t end) { end_.store(end, std::memory_order_release); }
  /// The following notes are of the commit that `log` is about to get. begin_record() and the same notes follow.
  void begin_commit(const CommitLog& log) {
    log_.store(&log, std::memory_order_relaxed);
    begin_record(kUnderWay);
  }
  void note(uint16_t slot) { slots_[slot].store(noted(), std::memory_order_release); }
  void note_all() { all_.store(noted(), std::memory_order_release); }

  uint64_t of(uint16_t slot) const {
    return resolve(std::max(slots_[slot].load(std::memory_order_acquire),
                            all_.load(std::memory_order_acquire)));
  }
  /// Of the last record, whatever it has changed.
  uint64_t end() const { return resolve(noted()); }

 private:
  uint64_t noted() const { return end_.load(std::memory_order_acquire); }
  uint64_t resolve(uint64_t offset) const {
    return offset == kUnderWay ? log_.load(std::memory_order_relaxed)->state().end : offset;
  }

  std::atomic<const CommitLog*> log_{nullptr};
  std::atomic<uint64_t> end_{0};
  std::atomic<uint64_t> all_{0};
  std::array<std::atomic<uint64_t>, kSlotCount> slots_{};
};

}  // namespace syntropy
