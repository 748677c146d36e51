// StringReader: the string at a key, as a command reads it, whether it is a row, a counter or pieces. A
// command that has read it may then change some of its bytes.
//
// If a read fails, or needs the disk and may not use it, there are zero bytes or none instead, and the
// tick says so. The command's result is then discarded.
//
// Thread safety: as the tick.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "storage/keyspace/large/string_pieces.h"
#include "storage/keyspace/tick.h"
#include "storage/types/stored_value.h"
#include "storage/types/string_value.h"

namespace syntropy {

class StringReader {
 public:
  /// Reads the key, which must outlive this. Valid until the key is written or the command ends.
  StringReader(Tick& tick, uint16_t db, std::string_view key);
  /// The same, of a checked first row that the caller has read.
  StringReader(Tick& tick, const StoredValue& value) : tick_(tick) { open(value); }
  StringReader(const StringReader&) = delete;
  StringReader& operator=(const StringReader&) = delete;

  /// The key holds something else. Then, and if it is absent, the string is empty.
  bool is_other_type() const { return value_.row.kind != RowKind::kTombstone && !exists(); }
  bool exists() const { return is_string(value_.row); }
  uint64_t size() const { return size_; }
  /// Unix time; 0: never.
  uint64_t expires_at_ms() const { return value_.row.expires_at_ms; }

  /// At most `count` bytes from `offset` on. Valid until the next read.
  std::string_view read(uint64_t offset, uint64_t count);
  std::string_view all() { return read(0, size_); }
  /// The same in chunks of bounded size, while `visit(offset, bytes)` returns true.
  using ChunkVisitor = std::function<bool(uint64_t, std::string_view)>;
  void read_chunks(uint64_t offset, uint64_t count, const ChunkVisitor& visit);
  /// As read_chunks(), but may leave out stretches of zero bytes.
  void read_stored_chunks(uint64_t offset, uint64_t count, const ChunkVisitor& visit);
  /// The whole string. Takes time and memory only for the pieces that are stored.
  SparseString read_sparse();

  /// write_range() of the key that was read, in its database `db`. The reader is not valid afterwards.
  void write(uint16_t db, uint64_t offset, std::string_view bytes);
  /// Before a long read: lets the request's budget allow one copy of the whole string, with its holes.
  /// read() does that itself.
  void add_input() const;

 private:
  void open(const StoredValue& value);
  StringPieces& pieces();

  Tick& tick_;
  StoredValue value_;
  uint64_t size_ = 0;
  std::string_view whole_;  // unless it is in pieces
  DigitsBuffer digits_{};
  std::string buffer_;
  std::optional<StringPieces> pieces_;
};

/// Tick::put() of a string. A long one takes no room for pieces of zero bytes.
void put_sparse(Tick& tick, uint16_t db, std::string_view key, SparseString string,
                uint64_t expires_at_ms);

/// Writes `bytes` at `offset` of the string, which grows by zero bytes as needed and keeps its expiry.
/// The key holds a string or nothing, and the end is within kMostStringBytes.
void write_range(Tick& tick, uint16_t db, std::string_view key, uint64_t offset,
                 std::string_view bytes);

}  // namespace syntropy
