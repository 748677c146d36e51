// StringPieces: reads and writes a string that is kept in pieces (storage/row/long_string.h).
//
// A node that is catching up may have the head and not yet all pieces. It then fails the command with
// kUnavailable: it never shows a mixture.
//
// Thread safety: as storage/keyspace/large/parts.h.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "storage/keyspace/large/parts.h"
#include "storage/row/long_string.h"

namespace syntropy {

class StringPieces {
 public:
  /// `head`: the checked kLongString row of the key. `store` and `key` must outlive this.
  StringPieces(TickStore& store, uint16_t physical_db, std::string_view key, const RowView& head);

  /// Writes a new value in pieces at the known place of a first row, with a version above `floor`.
  static void create(TickStore& store, RowPlace& at, std::string_view key, std::string_view bytes,
                     uint64_t expires_at_ms, HlcStamp floor = 0);

  uint64_t size() const { return head_.bytes; }
  /// Appends `count` bytes from `offset` on, which lie within the string.
  void read(uint64_t offset, uint64_t count, std::string* out) const;

  // `at` is the place of the head.
  /// The string grows as needed, by zero bytes, which take no room.
  void write(RowPlace& at, uint64_t offset, std::string_view bytes);
  void set_expiry(RowPlace& at, uint64_t expires_at_ms);

 private:
  Piece piece_at(const RowPlace& at) const;
  void begin_change(const RowPlace& at);

  TickStore& store_;
  const std::string_view key_;
  LongString head_;
  Parts parts_;
};

}  // namespace syntropy
