// RowPurger: what a tick removes for good, once it is proved that no node needs it any more.
//
// All sites hold a dead row before one of them purges it (server/sites/mark_book.h). So only a site that starts
// from an old copy, or a row that is long on its way, can bring back what was deleted. The stamps stop that:
//
//   1. Rows go by the newest stamp in them, not by their version, which in a counter that was
//      incremented is that of its base. What was written after the proof is above the watermark
//      and stays.
//   2. Nothing is purged that is alive: between the proof and the purge a dead counter can
//      have come to life by a merge that brought nothing newer.
//   3. What is written from then on, counters that begin anew included, is above the watermark
//      (TickStore::purge_floor()). So whatever comes back with another node loses against it.
//   4. A row or element of which nothing is above the watermark, and which this node lacks, was purged
//      here, and is no news (RowMerger::merge_unless_purged()).
//
// Replicas replay a purge as any other commit. Errors are those of RowMerger::merge_row().
//
// Thread safety: as the tick.
#pragma once

#include <optional>
#include <span>
#include <string_view>

#include "storage/base/status.h"
#include "storage/keyspace/tick.h"
#include "storage/merge/purge_scan.h"
#include "storage/row/part.h"

namespace syntropy {

class RowPurger {
 public:
  /// The tick has begun to write, and must outlive this.
  explicit RowPurger(Tick& tick) : RowPurger(tick.store_to_write()) {}
  explicit RowPurger(TickStore& store) : store_(store) {}

  /// What becomes of a live row.
  enum class LiveRow { kKeep, kRemove };

  /// Removes the row for good, as if it had never been: no tombstone stays. False when there is
  /// none, or something of it is newer than `stamp` (newest_stamp_of()), or it is
  /// alive as of now_ms(), unless `alive` says that it goes. Counts and expiry index follow.
  /// What is written in its place is stamped above `stamp`.
  Result<bool> purge_row(std::string_view row_key, HlcStamp stamp, LiveRow alive = LiveRow::kKeep);
  /// Writes what is alive there anew, with a version above `floor`: as it is, but that a counter
  /// begins again from its sum. Parts go with their head, some at a time. False: more are left, for
  /// the next tick.
  Result<bool> restamp_row(std::string_view row_key, HlcStamp floor);
  /// From here on Keyspace::purged_up_to() is at least `stamp`, which is not UINT64_MAX, and all
  /// that is written here is stamped above it.
  void raise_purge_watermark(HlcStamp stamp);

 private:
  void note_purged_key(HlcStamp stamp);
  std::optional<RowView> head_of(const PartOwner& owner);
  bool is_live_part(const RowKeyView& key, const RowPlace& at, const RowView& part);
  bool purge_part(const RowKeyView& key, RowPlace& at, const RowView& part, HlcStamp stamp,
                  LiveRow alive);
  void note_spreading_settled(const PartOwner& owner, const RowView& row);
  bool has_stored_parts(const RowKeyView& key);
  bool restamp_parts(RowPlace& at, const RowView& head, HlcStamp floor, Version version);

  TickStore& store_;
  SharedState& shared_ = store_.shared();
  TickRows& rows_ = store_.rows();
  TickDatabases& databases_ = store_.databases();
  TickExpiry& expiry_ = store_.expiry();
};

/// Raises the purge watermark, and removes those of `rows` that RowPurger::purge_row() lets go, in one commit.
/// May read the disk. kUnavailable: this node may not write now. After an error nothing has changed.
Status purge_rows(Keyspace& keyspace, HlcStamp watermark, std::span<const PurgedRow> rows);

/// Removes rows for good in one commit, dead or alive, unless something in them is newer than it was. For rows
/// that another node has. May read the disk. kUnavailable: this node may not write now.
Status remove_rows(Keyspace& keyspace, std::span<const PurgedRow> rows);

}  // namespace syntropy
