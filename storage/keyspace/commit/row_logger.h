// RowLogger: puts the rows of a commit into a record of the site's log. A collection in one row that has changed
// in a few places becomes a patch (row_patcher.h), with what a link needs to make a delta of it
// (storage/row/sites/collection_delta.h). An element that is a part is always logged whole, so it needs no base.
//
// Thread safety: as the commit.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "storage/keyspace/commit/change_report.h"
#include "storage/keyspace/commit/row_patcher.h"
#include "storage/keyspace/tick_store.h"
#include "storage/log/log_record.h"

namespace syntropy {

class RowLogger {
 public:
  /// `store` must outlive this.
  explicit RowLogger(TickStore& store) : store_(store) {}

  /// Adds an item for each row that has changed. A purged row gets none.
  void add_rows(const SortedRows& rows, LogRecordBuilder& record);

 private:
  struct Patch {
    size_t row = 0;  // its place among the rows
    size_t bytes = 0;
    uint64_t whole_hash = 0;  // as in LogItem
  };

  size_t write_patches(const SortedRows& rows);
  bool may_patch(const Overlay::Entry& entry) const;
  std::optional<size_t> write_patch_of(const Overlay::Entry& entry, uint64_t* whole_hash);

  TickStore& store_;
  size_t min_saving_ = 0;
  std::vector<Patch> patches_;
  RowPatcher patcher_;  // has their bytes
};

}  // namespace syntropy
