// RowChanges: what a commit does to rows, for a listener that keeps something of all rows up to date
// (the trees of sums that find differences between nodes, docs/internals/merkle.md).
//
// Covered rows. Rows of flushed databases are nobody's. Dead rows of other kinds (tombstones, and
// rows whose expiry was drained) are covered where other nodes may have to hear of them, which is
// in a replicated store; where they may be purged at once, they aren't.
//
// Thread safety: plain values.
#pragma once

#include <cstdint>
#include <memory>
#include <string_view>
#include <vector>

#include "storage/base/hlc.h"
#include "storage/engine/engine.h"
#include "storage/keyspace/cache/row_cache.h"
#include "storage/row/local_records.h"
#include "storage/row/row.h"

namespace syntropy {

/// A covered row before and after; null: there was, or is, none. Not both. `after` may be partial, and
/// `before` a ghost.
struct RowChange {
  const RowBlock* before = nullptr;
  const RowBlock* after = nullptr;

  std::string_view row_key() const { return (after != nullptr ? after : before)->key(); }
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
  std::vector<RowChange> rows;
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
