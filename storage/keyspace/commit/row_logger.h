// RowLogger: puts the rows of a commit into a record of the replication log. A row that has changed in
// a few places becomes a patch (storage/log/log_record.h), if the replicas have its base. The patch of a
// collection has its changed elements (change_record.h), and that of any other value ranges of bytes. An
// element that is a part is always logged whole, so it needs no base.
//
// Thread safety: as the commit.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <vector>

#include "storage/keyspace/commit/change_report.h"
#include "storage/keyspace/tick_store.h"
#include "storage/log/log_record.h"
#include "storage/row/collection.h"

namespace syntropy {

class RowLogger {
 public:
  /// `store` must outlive this.
  explicit RowLogger(TickStore& store) : store_(store) {}

  /// Adds an item for each row that has changed or is removed. The store is replicated.
  void add_rows(const SortedRows& rows, LogRecordBuilder& record);

 private:
  struct Patch {
    size_t row = 0;  // its place among the rows
    size_t bytes = 0;
  };

  size_t write_patches(const SortedRows& rows);
  bool may_patch(const Overlay::Entry& entry) const;
  std::optional<size_t> write_elements(const RowBlock& base, const RowBlock& row);
  std::optional<size_t> write_ranges(const RowBlock& base, const RowBlock& row);
  char* room_for(size_t bytes);

  TickStore& store_;
  size_t min_saving_ = 0;
  std::vector<Patch> patches_;
  std::vector<ElementPair> elements_;  // of the row at hand
  std::string room_;                   // begins with the bytes of the patches
  size_t used_ = 0;                    // of the room
};

}  // namespace syntropy
