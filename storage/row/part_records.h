// Part records: what a node derives from the parts that it holds (storage/row/part.h), to count and list
// them. They are local, and written in the same batch as the rows.
//
//   key                              body
//   82 owner                         a PartSummary
//   83 owner page:u32                (name_bytes:varint32 name)*: a page of the directory
//   83 owner FF node:u32             a node of the order index (storage/keyspace/large/order_node.h)
//   84 owner                         none: dead parts wait to be swept (stores without peers)
//   85 expires_at_ms:u64 row_key     none: a part that expires
//   86                               how far those are drained, as the watermark of keys
//
//   owner := head_row_key kind:u8                                     (keys big-endian)
//   value := db:u16 stamp:u64 body                                    (values little-endian)
//
// A flush of `db` up to `stamp` makes a record void, and compaction drops it.
//
// Thread safety: pure functions and values.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "storage/base/coding.h"
#include "storage/base/status.h"
#include "storage/row/part.h"

namespace syntropy {

inline constexpr char kPartSummaryPrefix = '\x82';
inline constexpr char kPartPagePrefix = '\x83';
inline constexpr char kPartSweepPrefix = '\x84';
inline constexpr char kPartExpiryPrefix = '\x85';
inline constexpr char kPartRecordsBegin[] = "\x82";
inline constexpr char kPartWatermarkKey[] = "\x86";
inline constexpr char kPartRecordsEnd[] = "\x87";

inline bool is_part_record(std::string_view key) {
  return key >= kPartRecordsBegin && key < kPartRecordsEnd;
}

/// The key of a summary or of a sweep record, and what the keys of pages and nodes begin with.
std::string part_record_key(char prefix, std::string_view head_row_key, RowKind kind);
/// The same into `*key`, whose memory it uses again.
void set_part_record_key(char prefix, std::string_view head_row_key, RowKind kind,
                         std::string* key);
/// The key of a node of the order index. Its last four bytes are the node's number, which is 0.
std::string order_node_key(std::string_view head_row_key, RowKind kind);
/// The key of a page of the directory. Its last four bytes are the page's number, which is 0.
std::string directory_page_key(std::string_view head_row_key, RowKind kind);
/// Makes `key`, of a node or a page, that of the one with this number. Returns `key`.
inline std::string_view renumber_record_key(std::string* key, uint64_t number) {
  store_be<uint32_t>(&(*key)[key->size() - sizeof(uint32_t)], static_cast<uint32_t>(number));
  return *key;
}
/// Where those of a slot begin; `slot` may be kSlotCount.
std::string part_records_of_slot(char prefix, uint32_t slot);
/// Of a summary or a sweep record; points into `key`. kCorruption when it is none.
Result<PartOwner> owner_of_record(std::string_view key);
std::string part_expiry_key(uint64_t expires_at_ms, std::string_view row_key);

struct PartRecord {
  uint16_t db = 0;  // physical
  HlcStamp stamp = 0;
  std::string_view body;  // points into the value
};
inline constexpr size_t kPartRecordHeaderBytes = sizeof(uint16_t) + sizeof(HlcStamp);
inline void write_part_record(ByteWriter* writer, const PartRecord& record) {
  writer->write_le<uint16_t>(record.db);
  writer->write_le<uint64_t>(record.stamp);
  writer->write_bytes(record.body);
}
std::string encode_part_record(const PartRecord& record);
/// nullopt: too short.
inline std::optional<PartRecord> decode_part_record(std::string_view value) {
  PartRecord record;
  ByteReader reader(value);
  reader.read_fixed16_le(&record.db);
  if (!reader.read_fixed64_le(&record.stamp)) return std::nullopt;
  record.body = reader.rest();
  return record;
}

/// The parts of one owner. A part is *listed* while it belongs to the value (life_of_part()).
struct PartSummary {
  uint64_t rows = 0;  // all, dead ones too; 0: there is no summary
  uint64_t listed = 0;
  uint64_t expiring = 0;        // of the listed ones
  uint64_t name_bytes = 0;      // of the listed ones
  uint64_t last_expiry_ms = 0;  // no listed one expires later
  uint64_t pages = 0;           // in use
  uint64_t stored_pages = 0;    // with those that are left of a deleted value
  uint64_t nodes = 0;           // of the order index, in use
  uint64_t stored_nodes = 0;    // as stored_pages
  uint64_t seed = 0;            // of the hash by which names are put on pages
  HlcStamp first = 0;           // no row's version is older
  HlcStamp restamp_floor =
      0;  // RowPurger::restamp_row() has left no listed one that is as old as this...
  uint64_t restamped_to = 0;  // ...before this position of the directory
  Version newest;             // no row's version is newer
  Version oldest_listed;      // no listed one's version is older
  Version floor;              // rows up to it are dead

  /// Whether a spread collection with that head may have a living element at that time; 0: or one that
  /// isn't drained yet. A summary that a flush has made void is older than what the head has cleared.
  bool has_living(const RowView& head, uint64_t now_ms) const {
    return listed != 0 && newest > cleared_of(head) &&
           (listed > expiring || now_ms < last_expiry_ms);
  }
  bool operator==(const PartSummary&) const = default;
};
inline constexpr size_t kPartSummaryRecordBytes = kPartRecordHeaderBytes + 19 * sizeof(uint64_t);
/// The value of the record: the numbers as u64, then the versions, in the order above.
void write_part_summary(ByteWriter writer, uint16_t db, const PartSummary& summary);
std::string encode_part_summary(uint16_t db, const PartSummary& summary);
Result<PartSummary> decode_part_summary(std::string_view value);

}  // namespace syntropy
