// Log records: the bytes of a site's log (site_log.h), one record for each commit that has changed rows. They
// never leave the node, and don't outlive its process.
//
//   record := body_bytes:u32 item+                                           (little-endian)
//   item   := 01 key_bytes:varint32 row_key value_bytes:varint32 row_value   (storage/row/row.h)
//           | 02 key_bytes:varint32 row_key patch_bytes:varint32 patch whole_hash:u64
//
// A patch has the changed elements of a collection (storage/row/changes/element_patch.h), of which a link makes
// a delta (storage/row/sites/collection_delta.h). `whole_hash` is hash_of_row() of the new row, and never 0.
// A record has at most one item of each row key. A row that is purged has none, because each site purges by itself.
//
// Check: the row X at the key FF, which is none, is
//   05000000 01 01 FF 01 58.
//
// Thread safety: a builder or a reader belongs to one thread.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "storage/base/coding.h"
#include "storage/base/splices/splice.h"
#include "storage/base/status.h"

namespace syntropy {

inline constexpr size_t kLogRecordHeaderBytes = sizeof(uint32_t);
/// More is refused: twice a row of the greatest size, and what a tick may gather beside it.
inline constexpr uint32_t kMaxLogRecordBody = uint32_t{1} << 31;

class LogRecordBuilder {
 public:
  void clear() { record_.clear(); }
  /// Room for items of so many bytes altogether, if the caller can tell.
  void reserve(size_t bytes) { record_.reserve(kLogRecordHeaderBytes + bytes); }
  void add_row(std::string_view row_key, std::string_view row_value);
  /// add_row() of the value `before` after the splices.
  void add_spliced_row(std::string_view row_key, std::string_view before, Splices splices);
  void add_patch(std::string_view row_key, std::string_view patch, uint64_t whole_hash);

  bool empty() const { return record_.empty(); }
  size_t bytes() const { return record_.size(); }
  /// The record of all items, of which there must be one; the builder is empty afterwards.
  /// kInvalidArgument when it is too large.
  Result<std::string> take();

 private:
  void begin_item(uint8_t item, std::string_view key, size_t value_bytes);

  std::string record_;
};

/// Points into its record.
struct LogItem {
  std::string_view row_key;
  std::string_view row_value;  // a row, or a patch
  uint64_t whole_hash = 0;     // of a patch; 0: it is a row

  bool is_patch() const { return whole_hash != 0; }
};

/// Where the first record of `bytes` ends. 0: more bytes are needed to tell, or for it to be whole.
/// kCorruption: no record begins like that.
Result<size_t> log_record_size(std::string_view bytes);

/// How many of `bytes` are whole records; kCorruption as above.
Result<size_t> whole_log_records(std::string_view bytes);

/// Walks the items of whole records. Rows are not looked into: merging them does.
class LogRecordReader {
 public:
  explicit LogRecordReader(std::string_view records) : rest_(records) {}

  /// False at the end; kCorruption when the bytes are no records.
  Result<bool> next(LogItem* item);

 private:
  Status open_record();

  std::string_view rest_;
  ByteReader body_{std::string_view()};  // of the record that is open
};

}  // namespace syntropy
