// RowTail: the Tail (member_store.h) of a keyspace, as batches for server/cluster/replication/tail/tail_keeper.h.
//
// | the tail has                           | a batch has                                              |
// |----------------------------------------|----------------------------------------------------------|
// | written a row                          | the row as it is at the end of the tail                  |
// | erased the first row of a key          | a tombstone with the time of that commit                 |
// | erased an element of a collection      | a removal, if the key still is such a collection         |
// | begun a long write that has not ended  | the rows that its spool would write                      |
// | flushed a database                     | the stamps of the flushes, in the first batch            |
//
// Indexes and counts follow from the rows, and are left out. So is a row that is ill-formed, because the primary
// would refuse its whole batch.
//
// Thread safety: the lane of changes. The keyspace shows the end of its log, and doesn't change meanwhile.
#pragma once

#include <optional>
#include <string>

#include "server/cluster/replication/tail/tail_keeper.h"
#include "server/cluster/shipping/changed_keys.h"
#include "server/cluster/shipping/member_store.h"
#include "storage/keyspace/keyspace.h"
#include "storage/row/spool_records.h"

namespace syntropy::shipping {

class RowTail final : public Tail {
 public:
  /// A batch ends with the row that reaches this size.
  static constexpr size_t kBatchBytes = size_t{1} << 20;

  /// A tail whose keys the log has named. The primary sets aside each row that it doesn't have as it is.
  RowTail(Keyspace& keyspace, bool is_rollback, ChangedKeys changed);
  /// A tail that only a comparison can find. The primary judges the rows that differ by `filter`. Without one, no
  /// client relies on the tail, and only the entries are passed on that this store has set aside for other nodes.
  RowTail(Keyspace& keyspace, const std::optional<TailFilter>& filter);

  bool is_in_log() const override { return is_in_log_; }
  void add_difference(std::string_view row_key, bool is_here) override;
  Result<std::optional<std::string>> next_batch() override;

 private:
  // Each returns by how many bytes the batch has grown.
  Result<size_t> add_row(const std::string& row_key, uint64_t changed_ms, TailBatch* batch) const;
  Result<size_t> add_removal(const std::string& part_key, TailBatch* batch) const;
  Result<size_t> add_spooled_rows(TailBatch* batch);

  Keyspace& keyspace_;
  const TailFilter filter_;
  const bool is_in_log_;
  const bool has_only_entries_ = false;
  ChangedKeys changed_;  // the rows that have been sent are gone from it
  bool has_sent_flushes_ = false;
  /// The next record of a spool to look at. Unset: all have been seen.
  std::optional<std::string> spool_cursor_ = kSpoolRecordsBegin;
  std::optional<std::pair<SpoolId, SpoolHeader>>
      spool_;  // the last one of the tail that the cursor has met
};

}  // namespace syntropy::shipping
