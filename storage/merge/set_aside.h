// What a primary has set aside: writes of a replaced primary that it could not merge without tearing a
// transaction or erasing later writes, and committed writes that a strict shard has rolled back. They wait for an operator (docs/internals/consistency.md).
//
// An entry is a row beside the libraries (storage/row/library_row.h), so the shard's nodes all get it.
//
//   name  := 00 "entry/" id          id: 16 hex digits, a hash of the units and rows; for a
//                                    rollback "rollback-", and for a conflict "conflict-", and those digits
//   entry := format:u8=1 time_ms:u64 n:varint m:varint first_key:text unit*n rows (point*n)?
//   rows  := m:varint (row_key:text row:text)*m
//   unit, point, text := as in storage/row/unit.h
//
// A *conflict* has writes of another site that have lost. That is normal service: such entries are only a
// history of recent ones, wait for nobody, and don't count in SetAsideTotals.
//
// Setting units aside is itself logged as a unit, which writes only the entry. So a primary that is
// replaced hands the entry over as a bundle (bundle.h), and its successor can decline it.
//
// A second kind of row says up to where a lineage's units have been dealt with. Several nodes may hand
// over the same units, and each is listed once. So this offset never falls, whichever row is the newer one.
//
//   name := 00 "lineage/" id:20      its value is an offset:u64 (little-endian)
//
// All functions read the disk. Those that write need the lock, and a shard that allows
// FormatLevel::kTerms.
//
// Thread safety: as the tick.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "storage/base/lineage_id.h"
#include "storage/base/status.h"
#include "storage/keyspace/tick.h"
#include "storage/log/lineage.h"
#include "storage/row/unit.h"

namespace syntropy {

/// At this size of all entries, a node that would add to them can't follow until some are dropped.
inline constexpr uint64_t kMaxSetAsideBytes = uint64_t{256} << 20;

// The history of conflicts has at most so many entries and bytes, and none that is older.
inline constexpr uint64_t kMaxConflictEntries = 1000;
inline constexpr uint64_t kMaxConflictBytes = uint64_t{16} << 20;
inline constexpr uint64_t kMaxConflictAgeMs = uint64_t{24} * 3'600'000;

/// A row key and its row, both encoded.
using EncodedRow = std::pair<std::string, std::string>;

struct SetAsideEntry {
  uint64_t time_ms = 0;                // Unix time at which it was set aside
  std::vector<Unit> units = {};        // in their order; empty: plain writes
  std::vector<EncodedRow> rows = {};   // that hold what the data lack
  std::vector<LogPoint> origins = {};  // of the units, in their order; empty: not known
  bool is_rollback = false;            // decode_set_aside() can't tell, because the id says it
};

struct SetAsideSummary {
  std::string id;
  uint64_t time_ms = 0;
  uint64_t units = 0;
  uint64_t rows = 0;
  uint64_t bytes = 0;
  std::string first_key;
};

/// The oldest first. Errors are the tick's, or kCorruption.
Result<std::vector<SetAsideSummary>> list_set_aside(Tick& tick);
/// Updates SharedState::set_aside, in a tick of its own. Errors as list_set_aside().
Status count_set_aside(Keyspace& keyspace);
/// kNotFound if there is no such entry.
Result<SetAsideEntry> read_set_aside(Tick& tick, std::string_view id);
/// False if there is no such entry.
Result<bool> drop_set_aside(Tick& tick, std::string_view id);
/// Gives the entry the present time. Nothing happens if the same entry is there already.
/// kUnavailable: the last count has reached kMaxSetAsideBytes.
Status write_set_aside(Tick& tick, const SetAsideEntry& entry);

/// Adds an entry with those of the rows that fit into a sixteenth of kMaxConflictBytes. It adds none while the
/// history waits for trim_conflicts() with twice its limits.
Status write_conflict(Tick& tick, std::vector<EncodedRow> rows);
/// Whether the last count, or a write since, calls for trim_conflicts(). Any thread. `now_ms` is Unix time.
bool has_excess_conflicts(const SetAsideTotals& totals, uint64_t now_ms);
/// Drops the oldest conflicts that exceed the limits.
Status trim_conflicts(Tick& tick);

/// The units of the lineage below this offset are merged or set aside. 0: none are.
Result<uint64_t> read_resolved_offset(Tick& tick, const LineageId& lineage);
Status raise_resolved_offset(Tick& tick, const LineageId& lineage, uint64_t offset);
/// The lineage whose resolved offset has this row key. Unset: it is the key of another row, or of none.
std::optional<LineageId> resolved_lineage_of(std::string_view row_key);
/// Merges such a row of a former primary, and keeps the greater offset. Errors as RowMerger::merge_row().
Status merge_resolved_offset(Tick& tick, const LineageId& lineage, std::string_view row_value);

/// Whether that is the key of an entry.
bool is_set_aside_key(const UnitKey& key);
/// `bytes` are the payload of an entry's row. kCorruption if they are ill-formed.
Result<SetAsideEntry> decode_set_aside(std::string_view bytes);

/// Rows as in an entry. False if the bytes are none, or a row is ill-formed.
void encode_rows(const std::vector<EncodedRow>& rows, std::string* out);
bool decode_rows(ByteReader* reader, std::vector<EncodedRow>* rows);

}  // namespace syntropy
