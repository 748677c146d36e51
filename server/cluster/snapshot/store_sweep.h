// StoreSweep: reads all of a follower's store, and establishes the invariants of an InstallTarget whose view is
// the primary's. It trusts no sum and no index, so it also suits a store in which an install was cut short, or
// a file is damaged. It is needed only then, and if the follower's flushes, drains or clock are ahead.
//
//   1. It erases the expiry index of keys.
//   2. It erases the index records that are void for either side, and sums up the others.
//   3. It erases the rows that are dead for either side, and sums up and indexes the others.
//
// To erase is always safe, because the comparison that follows brings back whatever the primary has.
//
// Memory: the tree, and at most 2 MiB of marks. Errors are the engine's; step() may be called again after one.
//
// Thread safety: one thread at a time, which may wait for the disk.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "merkle/row_mark.h"
#include "server/cluster/snapshot/install_target.h"

namespace syntropy {

class StoreSweep {
 public:
  /// The store is installing. `target` must outlive this.
  StoreSweep(InstallTarget& target, const RowCoverage& primary);

  /// Reads some megabytes.
  Status step();
  bool is_done() const { return phase_ == Phase::kDone; }

 private:
  /// Each ends with its range of keys.
  enum class Phase : uint8_t { kExpiryIndex, kIndexRecords, kRows, kDone };

  Status sweep(std::string_view key, std::string_view value);
  Status sweep_index_record(std::string_view key, std::string_view value);
  Status sweep_row(std::string_view row_key, std::string_view value);
  Status end_slot();
  Status end_phase();

  InstallTarget& target_;
  RowCoverage own_;  // InstallTarget::former_coverage(), without an overrun
  Phase phase_ = Phase::kExpiryIndex;
  RecordRange left_;  // of the phase

  // Of the slot whose rows are being read.
  uint16_t slot_ = 0;
  uint64_t slot_rows_ = 0;
  std::vector<RowMark> marks_;  // of all its rows, unless they are too many
};

}  // namespace syntropy
