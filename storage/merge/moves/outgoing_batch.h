// What OutgoingRows (outgoing_rows.h) gives, for the code that sends it and knows no store.
//
// Thread safety: values.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>

namespace syntropy {

/// None is 0. The rows of one position stay together, so a batch may exceed the first two.
struct BatchLimits {
  size_t max_rows = 256;  // that are read for one batch; an empty range counts as one
  size_t max_bytes = size_t{64} << 10;
  size_t max_changes = size_t{256}
                       << 10;  // positions that are remembered exactly (changed_positions.h)
};

struct OutgoingBatch {
  std::string bytes;  // row_batch.h
  uint64_t rows = 0;  // that it sends; a change that has left no row counts as one
  /// It is the first batch with ranges of a new snapshot, which may have writes that are not committed.
  bool needs_commit = false;
  /// It is part of a walk, and few changes wait. So nothing is lost if it takes its time.
  bool is_paced = false;
  bool ends_round = false;
};

}  // namespace syntropy
