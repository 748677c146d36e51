// What a primary has set aside: writes that another node of its shard has and the shard's log lacks, although a
// client may have seen them acknowledged. They wait for an operator (docs/internals/consistency.md).
//
// An entry is a row beside the libraries (storage/row/library_row.h), so the shard's nodes all get it.
//
//   name  := 00 "entry/" id          id: 16 hex digits, a hash of the rows; for a rollback "rollback-", and
//                                    for a conflict "conflict-", and those digits
//   entry := format:u8=1 time_ms:u64 n:varint m:varint first_key:text unit*n rows (point*n)?
//   rows  := m:varint (row_key:text row:text)*m
//   text  := as in storage/base/text_coding.h
//
// Only an entry of version 1.x has units and points (storage/migrate/unit.h). An entry without units and rows
// stands for a flush.
//
// A *conflict* has writes of another site that have lost. That is normal service: such entries are only a
// history of recent ones, wait for nobody, and don't count in SetAsideTotals.
//
// All functions read the disk. Those that write need the lock.
//
// Thread safety: as the tick.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "storage/base/status.h"
#include "storage/keyspace/tick.h"
#include "storage/migrate/unit.h"

namespace syntropy {

/// At this size of all entries, a node that would add to them can't follow until some are dropped.
inline constexpr uint64_t kMaxSetAsideBytes = uint64_t{256} << 20;

// The history of conflicts has at most so many entries and bytes, and none that is older.
inline constexpr uint64_t kMaxConflictEntries = 1000;
inline constexpr uint64_t kMaxConflictBytes = uint64_t{16} << 20;
inline constexpr uint64_t kMaxConflictAgeMs = uint64_t{24} * 3'600'000;

/// A row key and its row, both encoded.
using EncodedRow = std::pair<std::string, std::string>;

enum class SetAsideKind : uint8_t {
  kUnconfirmed,  // the writes may have been acknowledged, without being committed
  kRollback,     // they were committed
};

struct SetAsideEntry {
  uint64_t time_ms = 0;               // Unix time at which it was set aside
  std::vector<Unit> units = {};       // transactions that version 1.x has set aside, in their order
  std::vector<EncodedRow> rows = {};  // that hold what the data lack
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
/// Writes an entry of these checked rows, with the present time. Nothing happens if the same entry is there already.
/// kUnavailable: the last count has reached kMaxSetAsideBytes.
Status write_set_aside(Tick& tick, const std::vector<EncodedRow>& rows, SetAsideKind kind);
/// Stores the entry in a checked row of another node, with its id and time. is_set_aside_row() holds for the
/// row's key. Nothing happens for a deleted entry or a conflict. Errors as write_set_aside(), or kCorruption.
Status adopt_set_aside(Tick& tick, const EncodedRow& row);

/// Adds an entry with those of the rows that fit into a sixteenth of kMaxConflictBytes. It adds none while the
/// history waits for trim_conflicts() with twice its limits.
Status write_conflict(Tick& tick, std::vector<EncodedRow> rows);
/// Whether the last count, or a write since, calls for trim_conflicts(). Any thread. `now_ms` is Unix time.
bool has_excess_conflicts(const SetAsideTotals& totals, uint64_t now_ms);
/// Drops the oldest conflicts that exceed the limits.
Status trim_conflicts(Tick& tick);

/// Whether that is the row key of an entry.
bool is_set_aside_row(std::string_view row_key);
/// `bytes` are the payload of an entry's row. kCorruption if they are ill-formed.
Result<SetAsideEntry> decode_set_aside(std::string_view bytes);

/// Rows as in an entry. False if the bytes are none, or a row is ill-formed.
void encode_rows(const std::vector<EncodedRow>& rows, std::string* out);
bool decode_rows(ByteReader* reader, std::vector<EncodedRow>* rows);

}  // namespace syntropy
