// RowLoader: merges rows into a keyspace, many in one commit. The keyspace derives its own records from them.
//
// Errors are those of RowMerger::merge_row() and Tick::commit().
//
// Thread safety: one thread. It holds the keyspace's lock from add() until commit().
#pragma once

#include <cstddef>
#include <string_view>

#include "storage/merge/row_merger.h"

namespace syntropy {

class RowLoader {
 public:
  /// `keyspace` must outlive this.
  explicit RowLoader(Keyspace& keyspace) : tick_(keyspace) {}

  /// The row can be read after the next commit() at the latest.
  Status add(std::string_view row_key, std::string_view row) {
    tick_.begin_command(0, ReadTier::kDisk);
    tick_.begin_write();
    const Status merged = RowMerger(tick_).merge_row(row_key, row).status();
    tick_.release_savepoints();
    return merged.ok() && tick_.pending_bytes() >= kCommitBytes ? commit() : merged;
  }
  Status commit() { return tick_.commit(); }

 private:
  static constexpr size_t kCommitBytes = size_t{1} << 20;

  Tick tick_;
};

}  // namespace syntropy
