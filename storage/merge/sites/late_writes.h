// LateWrites: what a site's primary does before it merges rows that another site has written apart from it.
//
// The merge is a pure function of two rows (storage/row/merge.h). It doesn't know the time, the head of a part,
// or what the sender had seen. So the primary first merges rows of its own making. Its replicas get those
// through the log, and need no rule.
//
//   1. Two HyperLogLogs, or counters without histories, that have both begun from nothing add up.
//   2. An expiry that was set after the other site's SET applies to the value of that SET. Rows with histories
//      get a resolved expiry instead (history_conflicts.h).
//   3. A part loses the content that its head has cleared.
//   4. A write that loses against one which hasn't seen it is noted as a loser. That includes a deletion, which
//      may have moved the value elsewhere, and a write that a JSON document hides. Each site notes only the
//      other's losers, so that no loser is listed twice.
//   5. The increments of a stored counter outlast an older deletion (storage/migrate/sites_counters.h).
//
// Errors are those of RowMerger::merge_row().
//
// Thread safety: as the tick.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "storage/base/status.h"
#include "storage/keyspace/tick.h"
#include "storage/merge/set_aside.h"
#include "storage/merge/sites/document_contests.h"
#include "storage/row/part.h"
#include "storage/row/sites/history.h"

namespace syntropy {

class LateWrites {
 public:
  /// The tick is a linked primary's, has begun to write, and outlives this. This site has had the sender's
  /// writes up to `received`, so those are no conflicts.
  LateWrites(Tick& tick, HlcStamp received) : tick_(tick), received_(received) {}

  /// Passes over an ill-formed row, which the merge reports.
  Status before_row(std::string_view row_key, std::string_view row_value);
  /// The sender's rows that have lost, without histories. Call it after the rows are merged.
  std::vector<EncodedRow> take_losers();
  /// This site's rows that have lost while it loads. The other site will never see them.
  std::vector<EncodedRow> take_own_losers() { return std::exchange(own_losers_, {}); }

 private:
  Status before_value(const RowKeyView& key, std::string_view row_key, const RowView& own,
                      const RowView& late);
  Status before_history(std::string_view row_key, HistoryUse use, const RowView& own,
                        const RowView& late);
  Status before_collection(const PartOwner& owner, const RowView& own, const RowView& late);
  Status before_part(const RowKeyView& key, std::string_view row_key, const RowView& late);
  Status before_element(const PartOwner& owner, std::string_view name, const RowView& late);
  Status keep_under_floor(uint16_t db, std::string_view part_key, const RowView& late,
                          Version floor);
  Status rebase_counters(const PartOwner& owner, Version cleared);
  Status pass_expiry(std::string_view row_key, const RowView& from, RowView to);
  bool is_apart(Version write, Version other) const;
  void note_conflict(std::string_view row_key, const RowView& own, const RowView& late);
  void note_loser(std::string_view row_key, const RowView& row);
  void note_hidden_writes();
  void join_runs_of_losers();
  MergedDocument merged_document(const PartOwner& owner);
  std::vector<std::string> names_between(const PartOwner& owner, std::string_view from,
                                         std::string_view to);

  std::optional<std::pair<RowKeyView, RowView>> decode_late(std::string_view row_key,
                                                            std::string_view row_value);
  std::optional<RowView> stored(uint16_t physical_db, std::string_view row_key);
  std::optional<RowView> stored_element(const PartOwner& owner, std::string_view name);
  Status merge(std::string_view row_key, const RowView& row);
  Status merge_element(std::string_view part_key, std::string_view element);

  Tick& tick_;
  const HlcStamp received_;
  TickStore& store_ = tick_.store_to_write();
  const uint64_t now_ms_ = store_.shared().clock.wall_ms();
  std::vector<EncodedRow> losers_;
  std::vector<EncodedRow> own_losers_;
  std::vector<std::string> document_parts_;  // the part keys of new elements of JSON documents
};

}  // namespace syntropy
