// Log records: the bytes of the replication log, one record for each tick that changed rows.
//
//   record := body_bytes:u32 body                                            (little-endian)
//   body   := format:u8 item+                                                2 with a patch, else 1
//   item   := 01 key_bytes:varint32 row_key value_bytes:varint32 row_value   (storage/row/row.h)
//           | 02 db:u16 stamp:u64                                            a flush (FLUSHDB)
//           | 03 stamp:u64                                                   a purge watermark
//           | 04 stamp:u64 key_bytes:varint32 row_key                        a purge
//           | 05 key_bytes:varint32 key value_bytes:varint32 value           a spool record
//           | 07 key_bytes:varint32 row_key patch_bytes:varint32 patch base:u64    ranges of bytes
//           | 08 key_bytes:varint32 row_key patch_bytes:varint32 patch base:u64    elements
//           | 09 key_bytes:varint32 row_key patch_bytes:varint32 patch base:u64 whole_hash:u64
//
// A patch stands for the row that it makes of its *base*: of the row that the writer had before. `base`
// names that row (patch_base.h). Only a node that has the base can read a patch. Item 07 has ranges of a
// string, a piece or a HyperLogLog (storage/engine/wal/value_patch.h). Item 08 has elements of a
// collection (storage/row/changes/element_patch.h). A linked site writes item 09 in place of 08: its links can
// make a delta of that patch (storage/row/sites/collection_delta.h). `whole_hash` is never 0.
//
// A spool record (storage/row/spool_records.h) is stored as it is, or erased if its value is empty. Only
// a node that follows the log takes it.
//
// A purge watermark is raised to at least its stamp (Keyspace::purged_up_to()). A purge removes the
// row at the key for good, if nothing of it is newer than the stamp (RowPurger::purge_row()).
//
// Rows that a node takes from another one are made such records as well. A receiver merges the
// items of a record in one commit. Items don't depend on their order, because a record has one of
// each row key at most; flushes come first, so that rows killed by them need not be looked at.
// Records do depend on theirs where one purges a row that another writes. Check: the flush of
// database 1 at stamp 2 alone is
//   0C000000 01 02 0100 0200000000000000;
// the watermark 5 with the purge of a row with the key FF (which is none) up to stamp 4 is
//   15000000 01 03 0500000000000000 04 0400000000000000 01 FF;
// the patch that makes the third byte of that row an X, if the row is named 9, is
//   10000000 02 07 01 FF 03 020558 0900000000000000.
//
// Thread safety: a builder or a reader belongs to one thread.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "storage/base/coding.h"
#include "storage/base/splices/splice.h"
#include "storage/base/status.h"
#include "storage/row/version.h"

namespace syntropy {

inline constexpr uint8_t kLogRecordFormat = 1;
inline constexpr uint8_t kLogRecordFormatWithPatch = 2;
inline constexpr size_t kLogRecordHeaderBytes = sizeof(uint32_t);
/// More is refused: twice a row of the greatest size, and what a tick may gather beside it.
inline constexpr uint32_t kMaxLogRecordBody = uint32_t{1} << 31;

class LogRecordBuilder {
 public:
  void clear() { record_.clear(); }
  /// Room for items of so many bytes altogether, if the caller can tell.
  void reserve(size_t bytes) { record_.reserve(kLogRecordHeaderBytes + 1 + bytes); }
  void add_row(std::string_view row_key, std::string_view row_value);
  /// add_row() of the value `before` after the splices.
  void add_spliced_row(std::string_view row_key, std::string_view before, Splices splices);
  void add_range_patch(std::string_view row_key, std::string_view patch, uint64_t base);
  /// `whole_hash` as in LogItem.
  void add_element_patch(std::string_view row_key, std::string_view patch, uint64_t base,
                         uint64_t whole_hash = 0);
  void add_flush(uint16_t physical_db, HlcStamp stamp);
  void add_purge_watermark(HlcStamp stamp);
  void add_purge(HlcStamp stamp, std::string_view row_key);
  void add_spool_record(std::string_view key, std::string_view value);

  bool empty() const { return record_.empty(); }
  size_t bytes() const { return record_.size(); }
  /// The record of all items, of which there must be one; the builder is empty afterwards.
  /// kInvalidArgument when it is too large.
  Result<std::string> take();

 private:
  void begin();
  void begin_item(uint8_t item, std::string_view key, size_t value_bytes);
  void add_key_and_value(uint8_t item, std::string_view key, std::string_view value);
  void add_patch(uint8_t item, std::string_view row_key, std::string_view patch, uint64_t base);

  std::string record_;
};

struct LogItem {
  enum class Kind { kRow, kFlush, kPurgeWatermark, kPurge, kSpoolRecord, kRangePatch, kElementPatch, };
  Kind kind = Kind::kRow;
  std::string_view row_key;    // unless it is a flush or a watermark; points into the record
  std::string_view row_value;  // a row, a patch or a spool record; points into the record
  uint16_t db = 0;             // of a flush; physical
  HlcStamp stamp = 0;          // of a flush, a purge watermark or a purge
  uint64_t base = 0;           // of a patch
  uint64_t whole_hash = 0;     // hash_of_row() after an element patch; 0: no other site can read it

  bool is_patch() const { return kind == Kind::kRangePatch || kind == Kind::kElementPatch; }
};

/// Where the first record of `bytes` ends. 0: more bytes are needed to tell, or for it to be whole.
/// kCorruption: no record begins like that.
Result<size_t> log_record_size(std::string_view bytes);

/// How many of `bytes` are whole records; kCorruption as above.
Result<size_t> whole_log_records(std::string_view bytes);

/// Whether one of these whole records has a patch. It reads only their first bytes.
bool has_patch(std::string_view records);

/// Walks the items of whole records. Rows are not looked into: merging them does.
class LogRecordReader {
 public:
  explicit LogRecordReader(std::string_view records) : rest_(records) {}

  /// False at the end; kCorruption when the bytes are no records.
  Result<bool> next(LogItem* item);

 private:
  Status open_record();

  std::string_view rest_;
  // Of the record that is open.
  bool announces_patch_ = false;
  bool has_patch_ = false;  // so far
  ByteReader body_{std::string_view()};
};

}  // namespace syntropy
