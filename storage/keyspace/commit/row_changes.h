// RowChanges: what a commit does to rows, for a listener that keeps something of all rows up to date
// (the trees of sums that find differences between nodes, docs/internals/merkle.md).
//
// Covered rows. Rows of flushed databases are nobody's. Dead rows of other kinds (tombstones, and
// rows whose expiry was drained) are covered where other sites may have to hear of them, which is
// in a site's store; where they may be purged at once, they aren't.
//
// Index records are the summaries, directories, order indexes and sweep records of large values
// (storage/row/part_records.h). They belong to a slot, and depend on the order in which its rows were
// written. They are covered unless a flush has made them void.
//
// Thread safety: plain values.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <memory>
#include <string_view>
#include <vector>

#include "storage/base/hlc.h"
#include "storage/engine/engine.h"
#include "storage/keyspace/cache/row_cache.h"
#include "storage/row/local_records.h"
#include "storage/row/part_records.h"
#include "storage/row/row.h"

namespace syntropy {

/// The first bytes of the keys of index records. The rest of such a key begins with the key of a row.
inline constexpr std::array kIndexPrefixes = {kPartSummaryPrefix, kPartPagePrefix,
                                              kPartSweepPrefix};

/// The bytes with which a row's key begins: its slot, its database and its hash.
inline constexpr size_t kRowPositionBytes = 8;

inline bool is_index_record(std::string_view key) {
  return key.size() > kRowPositionBytes && std::ranges::contains(kIndexPrefixes, key.front());
}

/// A row or an index record that a commit writes or removes.
struct RowChange {
  const RowBlock* replaced = nullptr;  // null: there was none. It may be a ghost
  const RowBlock* written = nullptr;   // it may be partial; if it is removed, only its key counts
  bool was_covered = false;            // `replaced` was, and no flush of this commit has killed it
  bool is_covered = false;             // `written` is
};

/// By how much a commit changes the number of a slot's keys, as Keyspace::key_count() counts them.
struct SlotKeys {
  uint16_t slot = 0;
  int64_t delta = 0;
};

/// Rows that die without being named.
enum class KilledRows : uint8_t { kNone, kSome, kAll };

struct RowChanges {
  KilledRows killed = KilledRows::kNone;  // before the changes below
  std::vector<RowChange> rows;            // all of the batch, in its order
  /// Rows and index records that a flush or a drained expiry takes out of the covered ones.
  std::vector<const RowBlock*> dropped;
  /// After KilledRows::kAll: the rows that stay covered, and that the commit doesn't write.
  std::vector<const RowBlock*> kept;
  std::vector<SlotKeys> keys;  // may name a slot more than once
};

/// Which rows of a store are covered, as of a moment.
struct RowCoverage {
  bool dead_rows = false;
  std::vector<HlcStamp> flush_stamps;  // by physical database
  ExpiryWatermark watermark;
  Overrun overrun;
  Engine* engine = nullptr;  // whose expiry index tells what the overrun leaves open
  const EngineSnapshot* snapshot = nullptr;  // null: as it is when it is asked. Outlives this
  bool hides_libraries = false;  // for another shard or site, which must not get such rows

  /// 0: never.
  HlcStamp flush_stamp(uint16_t db) const;
  /// Whether its expiry, which it must have, was taken off the counts.
  bool was_drained(const RowView& row, std::string_view row_key) const;
  /// Whether the row was drained before its time (storage/keyspace/keyspace.h).
  bool drained_early(const RowView& row, std::string_view row_key) const;
  bool covers(const RowKeyView& key, const RowView& row, std::string_view row_key) const;
  /// Whether the index record with that value is covered.
  bool covers_index_record(std::string_view value) const;
  /// False of a spread collection of which no element is alive at that time; 0: or not drained yet.
  bool has_elements(const RowView& row, std::string_view row_key, uint64_t now_ms) const;
  /// Whether a covered row is counted as a key.
  bool counts(const RowView& row, std::string_view row_key) const;
  /// Whether clients see the row as a key. `now_ms` is Unix time; what was drained is dead whatever it says,
  /// unless `overrun` says that it returns.
  bool is_live(const RowKeyView& key, const RowView& row, std::string_view row_key,
               uint64_t now_ms) const;
};

/// The rows of a store as of a moment.
struct FrozenRows {
  std::unique_ptr<EngineSnapshot> snapshot;
  RowCoverage coverage;
  uint64_t commit = 0;  // the last one that they include
  /// Not below the stamp of any of them that this node's clock has followed, and below all that it
  /// gives from then on.
  HlcStamp clock = 0;
};

}  // namespace syntropy
