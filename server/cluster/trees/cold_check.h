// ColdCheck: reads all rows and index records of a store, a little at a time and for ever, and compares them with
// the trees. So damage is found while other nodes still have the data, and not when a client needs it. It changes
// nothing. StoreMender (store_mender.h) runs it, and mends what it finds.
//
// It goes through the positions (merkle/row_mark.h) in ascending order, and begins anew after the last one. Its
// place is kept in a record of the node's own:
//
//   cold-check := position:u64 passes:u64                     (little-endian)
//
// Its reads fill no cache of the node. A step holds no lock while it reads.
//
// Thread safety: stats() from any thread. All else from one thread, which may wait for the disk.
#pragma once

#include <atomic>
#include <cstdint>
#include <optional>
#include <vector>

#include "storage/base/status.h"

namespace syntropy {

class RowTrees;

struct ColdCheckStats {
  uint64_t slot = 0;    // at which the next step begins
  uint64_t passes = 0;  // over all slots, since the store was made
  uint64_t rows = 0;    // read since the start
};

class ColdCheck {
 public:
  /// A step ends with the leaf in which it has read so many bytes.
  static constexpr uint64_t kMaxStepBytes = uint64_t{4} << 20;

  struct Step {
    uint64_t positions = 0;             // by which the check has got on
    std::vector<uint16_t> wrong_slots;  // that differ from the trees, or can't be read
  };

  /// `trees` must outlive this.
  explicit ColdCheck(RowTrees& trees);

  /// Checks whole leaves, from the check's place on, over about `max_positions`, which is not 0. A step ends
  /// at the last position. kUnavailable: the slots are stale, and the check stays where it is.
  Result<Step> step(uint64_t max_positions);
  /// Stores the check's place, if it has moved. That is a sync, so call it rarely. Errors are the engine's.
  Status save();

  ColdCheckStats stats() const;

 private:
  RowTrees& trees_;
  std::atomic<uint64_t> position_{0};
  std::atomic<uint64_t> passes_{0};
  std::atomic<uint64_t> rows_{0};
  bool is_saved_ = true;
};

/// When the steps of a ColdCheck are due. A pass is spread evenly over an interval, but the check takes at most
/// 2% of the time. A small store needs one step in ten minutes, and the first step comes that long after the start.
///
/// Times are monotonic. Thread safety: none.
class ColdPace {
 public:
  static constexpr uint64_t kMaxRestMs = 600'000;
  static constexpr uint64_t kRestPerWork = 49;

  /// If a step is due, how many positions it is to cover; finish() must follow. 0: none is due.
  /// `interval_ms` is the time for one pass; 0: the check is off.
  uint64_t begin(uint64_t now_ms, uint64_t interval_ms);
  void finish(uint64_t positions, uint64_t took_ms);

 private:
  std::optional<uint64_t> begun_ms_;   // of the last step, or of the first call
  std::optional<uint64_t> positions_;  // of the last step; nullopt: there was none
  uint64_t took_ms_ = 0;
  bool is_under_way_ = false;
};

}  // namespace syntropy
