// SiteMerger: what a primary's tick does with the rows of another site.
//
//   1. A delta is expanded (storage/row/sites/collection_delta.h).
//   2. LateWrites prepares the stored row, and notes the writes that lose. They go into the history
//      of conflicts (storage/merge/set_aside.h).
//   3. The row is merged, unless it is as old as its slot's watermark and was purged here.
//
// An edge has *surplus* if its row of a key that it only reads holds more than its hub's row: the hub has lost
// a write. No merge takes that away, so merge() and drop() report it, and mirror() removes it.
//
// Errors are those of RowMerger::merge_row(). The tick must not be committed after one.
//
// Thread safety: as the tick.
#pragma once

#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "storage/merge/sites/late_writes.h"
#include "storage/row/sites/collection_delta.h"

namespace syntropy {

/// A row on its way between two sites.
struct SiteRow {
  std::string key;
  std::string value;
  uint64_t whole_hash =
      0;  // hash_of_row() of the row whose delta `value` is; 0: `value` is that row

  bool operator==(const SiteRow&) const = default;
};

struct SiteMergeCounts {
  uint64_t changed = 0;    // rows that were news
  uint64_t conflicts = 0;  // writes of the other site that have lost
  uint64_t refused = 0;    // live keys that were taken for purged
  uint64_t lost = 0;       // rows whose surplus mirror() has removed; they count as conflicts too
  HlcStamp surplus =
      0;  // the newest stamp in the rows that still differ from the hub's; 0: none do

  void add(const SiteMergeCounts& other) {
    changed += other.changed;
    conflicts += other.conflicts;
    refused += other.refused;
    lost += other.lost;
    surplus = std::max(surplus, other.surplus);
  }
};

/// Rows without histories.
struct SiteLosers {
  std::vector<EncodedRow> theirs;
  std::vector<EncodedRow> own;  // LateWrites::take_own_losers()
};

class SiteMerger {
 public:
  /// The tick has begun to write, may read the disk, and outlives this. This store has had the other
  /// site's writes up to `received`, so those are no conflicts. With `takes_back`, no missing key counts
  /// as purged.
  SiteMerger(Tick& tick, HlcStamp received, bool takes_back = false);

  /// kUnavailable: a delta doesn't fit the stored row, and the sites must compare.
  Status merge(const SiteRow& row);
  /// Removes a row that the other site has purged, dead or alive, if nothing in it is newer than `watermark`.
  Status drop(std::string_view row_key, HlcStamp watermark);
  /// As merge() for a whole row. But if this edge only reads the key, the hub's row replaces the stored one,
  /// which goes into the history of conflicts if it has surplus. An empty value: the hub has no such row.
  Status mirror(const SiteRow& row);
  /// Call it last. `losers` gets the rows that have lost.
  Result<SiteMergeCounts> finish(SiteLosers* losers);

 private:
  Result<std::string> expand(const SiteRow& delta);
  Result<bool> is_part_of_purged_key(std::string_view row_key, std::string_view row_value);
  Result<bool> merge_news(std::string_view row_key, std::string_view row_value);
  Status merge_whole(std::string_view row_key, std::string_view row_value);
  Status note_surplus(std::string_view row_key, std::string_view hub_value);
  Result<bool> remove_surplus(const SiteRow& of_hub, const RowView& own);

  Tick& tick_;
  TickStore& store_ = tick_.store_to_write();
  LateWrites late_;
  const bool takes_back_;
  SiteMergeCounts counts_;
  std::vector<EncodedRow> lost_;  // by mirror(), without histories
  size_t lost_bytes_ = 0;
};

}  // namespace syntropy
