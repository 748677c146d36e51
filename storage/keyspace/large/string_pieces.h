// StringPieces: reads and writes a string that is kept in pieces (storage/row/long_string.h).
//
// A node that is catching up may have the head and not yet all pieces. It then fails the command with
// kUnavailable: it never shows a mixture.
//
// Thread safety: as storage/keyspace/large/parts.h.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "storage/keyspace/large/parts.h"
#include "storage/row/long_string.h"

namespace syntropy {

/// A string in memory that takes no room for the pieces that it lacks. What no piece holds is zero bytes.
struct SparseString {
  uint64_t size = 0;
  /// By number. Each has at most kPieceBytes, and ends within `size`.
  std::map<uint64_t, std::string> pieces = {};
};

class StringPieces {
 public:
  /// `head`: the checked kLongString row of the key. `store` and `key` must outlive this. Valid until
  /// anybody else writes the key.
  StringPieces(TickStore& store, uint16_t physical_db, std::string_view key, const RowView& head);

  /// Writes a new value in pieces at the known place of a first row, with a version above `floor`.
  /// It leaves out the pieces that hold only zero bytes, except the last piece of the string.
  static void create(TickStore& store, RowPlace& at, std::string_view key, SparseString string,
                     uint64_t expires_at_ms, HlcStamp floor = 0);
  /// The same with all pieces of `bytes`.
  static void create(TickStore& store, RowPlace& at, std::string_view key, std::string_view bytes,
                     uint64_t expires_at_ms);

  uint64_t size() const { return head_.bytes; }
  /// Appends `count` bytes from `offset` on, which lie within the string.
  void read(uint64_t offset, uint64_t count, std::string* out) const;
  /// False: the head and the pieces of another node have not all come yet, so a read may fail.
  bool is_complete() const;
  /// How many pieces are stored.
  uint64_t count() const { return parts().summary().listed; }
  /// The numbers of the stored pieces, ascending. Reads only the directory.
  std::vector<uint64_t> numbers() const;
  SparseString read_sparse() const;

  // `at` is the place of the head.
  /// The string grows as needed, by zero bytes, which take no room.
  void write(RowPlace& at, uint64_t offset, std::string_view bytes);
  void set_expiry(RowPlace& at, uint64_t expires_at_ms);

 private:
  static std::string write_new_head(TickStore& store, RowPlace& at, uint64_t expires_at_ms,
                                    HlcStamp floor);
  Parts& parts() const;
  Parts& parts_to_change();
  RowPlace& place_of(uint64_t number) const;
  void check_complete() const;
  Piece piece_at(const RowPlace& at) const;
  void begin_change(const RowPlace& at);
  void write_pieces(uint64_t offset, std::string_view bytes);
  void end_write(RowPlace& at);

  TickStore& store_;
  const PartOwner owner_;
  LongString head_;
  mutable std::optional<Parts> parts_;  // a command on pieces that are there needs no summary
  // The piece that was used last, if its place is known. A command often reads a byte, then writes it.
  mutable RowPlace place_;
  mutable uint64_t place_number_ = 0;
};

}  // namespace syntropy
