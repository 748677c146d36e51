// RowMerger: what a tick does with the rows and flushes of other nodes. RowPurger removes rows.
//
// Nodes that merge the same rows and flush stamps hold the same ones, in whatever order and however
// often they come. SWAPDB is a row too (storage/keyspace/commit/database_order.h).
//
// Thread safety: as the tick.
#pragma once

#include <cstdint>
#include <string_view>

#include "storage/base/status.h"
#include "storage/keyspace/tick.h"

namespace syntropy {

class RowMerger {
 public:
  /// The tick has begun to write, and must outlive this.
  explicit RowMerger(Tick& tick) : store_(tick.store_to_write()) {}

  /// kForgotten: a deletion stored here stands in nobody's way, however new it is. For stores whose
  /// deletions nobody has to hear of (storage/keyspace/purge.h): there the next compaction may remove it,
  /// and what a merge does must not depend on whether it has.
  enum class Deletions { kCount, kForgotten };

  /// Merges a row that another node wrote, of whatever version, into what is stored. False: that
  /// changes nothing, or the row's database was flushed after it. Errors, after which the tick must not be
  /// committed: kCorruption (not a row, or not where such a row belongs), kInvalidArgument (of a
  /// database above ours), kIncomplete (what is stored isn't in memory: see Tick::misses()), or what
  /// reading it met. A stamp too far ahead of our clock is counted for an alarm, and stored.
  Result<bool> merge_row(std::string_view row_key, std::string_view row_value,
                         Deletions deletions = Deletions::kCount);
  /// Another node's clock has come to `stamp`: what is written here from now on is above it.
  void observe(HlcStamp stamp) { shared_.versions.follow(stamp); }
  /// merge_row() for the row of a node that may have missed a purge: but for what was purged here meanwhile. That is
  /// a row, or an element, that isn't here, and of which nothing is newer than Keyspace::purged_up_to().
  Result<bool> merge_unless_purged(std::string_view row_key, std::string_view row_value);
  /// merge_row() for a key that was not written here, so its sender has already added what a merge of a
  /// stream adds (stream_merge.h).
  Result<bool> merge_copied(std::string_view row_key, std::string_view row_value);
  /// merge_copied() as if no row were stored at that key, for a slot that moves here. The other rows of its
  /// value stay.
  Result<bool> copy_row(std::string_view row_key, std::string_view row_value);
  /// Merges what FLUSHDB does on another node: rows of the *physical* database with a stamp up to
  /// `stamp` are dead; the greatest stamp stays. False when that changes nothing. Constant time if
  /// `stamp` is above all rows here, else it counts those that survive, holding the lock. Not in a
  /// tick that has drained. Errors as merge_row().
  Result<bool> merge_flush(uint16_t physical_db, HlcStamp stamp);

 private:
  /// Which stored row gives way to the incoming one, whatever their versions.
  enum class Ignored : uint8_t { kNone, kDeletion, kAny };

  Result<bool> merge_news(std::string_view row_key, std::string_view row_value, Ignored ignored,
                          HlcStamp purged);
  Result<bool> join_stored(const RowKeyView& key, std::string_view row_key, const RowView& row,
                           std::string_view row_value, Ignored ignored, HlcStamp purged);
  /// Whether this node adds what a merge of a stream adds (stream_merge.h).
  bool decides() const { return shared_.keeps_dead_rows() && !is_copied_; }
  std::string_view without_flushed(std::string_view row, uint16_t physical_db,
                                   std::string* buffer) const;
  void follow_clocks_of(const RowView& row);
  Result<DatabaseCounts> count_survivors(uint16_t physical_db);
  Status clear_survivors(uint16_t physical_db);

  // Values in parts: row_merger_parts.cc.
  void store_anywhere(const RowKeyView& key, RowPlace& at, std::string_view row);
  bool merge_elements(const RowKeyView& key, const RowView& small, const RowView& spread,
                      std::string_view merged, HlcStamp purged);
  bool spread_own_stream(const RowKeyView& key, std::string_view incoming);
  bool needs_spreading(const RowPlace& at, std::string_view merged);
  void store_spread(const RowKeyView& key, RowPlace& at, const RowView& row);
  Version spreading_version(const RowPlace& at, const RowView& row);
  void recount_flushed_parts(uint16_t physical_db);

  TickStore& store_;
  SharedState& shared_ = store_.shared();
  TickRows& rows_ = store_.rows();
  TickDatabases& databases_ = store_.databases();
  bool is_copied_ = false;  // during merge_copied() and copy_row()
};

}  // namespace syntropy
