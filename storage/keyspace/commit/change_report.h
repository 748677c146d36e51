// ChangeReport: finds out what a commit does to rows (storage/keyspace/commit/row_changes.h).
//
// Thread safety: one thread, which holds the keyspace's lock exclusively.
#pragma once

#include <cstdint>
#include <string_view>
#include <utility>
#include <vector>

#include "storage/keyspace/commit/row_changes.h"
#include "storage/keyspace/tick_store.h"

namespace syntropy {

/// The rows of a tick, each with the first eight bytes of its key. They are in the order of their keys if
/// the tick makes a record of the replication log.
using SortedRows = std::vector<std::pair<uint64_t, Overlay::Entry*>>;

class ChangeReport {
 public:
  /// Both must outlive this.
  ChangeReport(TickStore& store, const SortedRows& sorted) : store_(store), sorted_(sorted) {}

  /// KeyCounts has measured the rows. The result is valid until the next call.
  const RowChanges& collect();

 private:
  KilledRows killed() const;
  bool covers(const RowView& row, uint16_t physical_db, std::string_view row_key,
              const ExpiryWatermark& watermark) const;
  bool was_covered(const Overlay::Entry& entry);
  bool covers_index_record(std::string_view value) const;
  void collect_rows();
  void collect_index_records();
  bool add_flushed();
  bool add_flushed_index_records(uint16_t db);
  bool add_drained_changes();
  bool add_libraries();
  const RowBlock* keep(RowRef block);
  void collect_slot_keys();

  TickStore& store_;
  SharedState& shared_ = store_.shared();
  TickRows& rows_ = store_.rows();
  TickDatabases& databases_ = store_.databases();
  TickExpiry& expiry_ = store_.expiry();
  const SortedRows& sorted_;
  RowChanges changes_;
  std::vector<RowRef> read_;  // what changes_ points to, beside the blocks of the tick
};

}  // namespace syntropy
