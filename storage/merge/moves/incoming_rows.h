// IncomingRows: stores the batches (row_batch.h) of slots that move here, as commits of this store.
//
// Rows are replaced and not merged, and a row that a range lacks is erased. So what a broken move has left
// here counts for nothing. The ticks derive counts, indexes and trees as from any write.
//
// The source sends a row only once, unless it changes there. So nothing else may change the rows here:
//   - A flush, or a clock that goes back, may have killed some of them. step() then fails.
//   - Upkeep leaves values in parts alone while this object lives (SlotMoveState::imports).
//
// Thread safety: one thread at a time, which may wait for the disk. The destructor never waits.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "storage/base/slot_ranges.h"
#include "storage/base/status.h"
#include "storage/merge/moves/row_batch.h"

namespace syntropy {

class Keyspace;
class Tick;
struct RowCoverage;

class IncomingRows {
 public:
  struct Terms {
    SlotRanges slots;
    /// The source's live rows are above it, and so far no flush here is.
    HlcStamp floor = 0;
    /// This store has keys of its own in these slots, and keeps those that the source doesn't send.
    bool is_reunion = false;
    size_t rows_per_step = 128;  // not 0; clients wait for so many
  };
  enum class Step : uint8_t {
    kMore,
    kBusy,  // the store takes no such writes now, so try again soon
    kDone,  // the batch is stored
  };

  /// `keyspace` must outlive this.
  IncomingRows(Keyspace& keyspace, Terms terms);
  ~IncomingRows();
  IncomingRows(const IncomingRows&) = delete;
  IncomingRows& operator=(const IncomingRows&) = delete;

  /// Takes the next batch, when the one before is done. Errors are those of decode_row_batch().
  Status begin(std::string batch);
  /// Stores some of the batch. Errors are those of reading, of RowMerger::merge_row() and of the commit, or
  /// kInvalidArgument if rows that came earlier may be dead here. After an error the move must begin again.
  Result<Step> step();

 private:
  /// How far the batch is stored.
  struct Cursor {
    size_t range = 0;
    size_t row = 0;
    std::string from;  // the next key to look at in the range; empty: its first
  };
  struct Erasure {
    std::string row_key;
    bool keeps_parts = false;  // a head of the same kind takes its place
  };
  struct Plan {
    std::vector<Erasure> erasures;
    std::vector<RowBatch::Row> writes;
    size_t rows = 0;  // that it has looked at
    Cursor next;
  };

  Result<Plan> plan_step() const;
  Status plan_row(const RowCoverage& coverage, std::string_view row_key, std::string_view stored,
                  std::string_view incoming, Plan* plan) const;
  Status carry_out(const Plan& plan);
  static Status erase(Tick& tick, const Erasure& erasure);
  Status write(Tick& tick, const Plan& plan);
  Status check_undisturbed(Tick& tick);

  Keyspace& keyspace_;
  const Terms terms_;
  uint64_t overrun_ms_;      // Keyspace::overrun_ms() at the last step
  uint64_t drained_ms_ = 0;  // the watermark of expiry at the last step
  bool has_committed_ = false;

  std::string bytes_;
  RowBatch batch_;  // points into bytes_
  Cursor cursor_;
};

}  // namespace syntropy
