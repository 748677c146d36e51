// Long strings: a head (kLongString) and pieces (kPiece), so that a command touches only those that it
// needs.
//
//   head payload  := changed:version expiry:version bytes:u64 pieces:u32       (little-endian)
//   piece payload := changed:version bytes                                     at most kPieceBytes
//   piece name    := group:u32 place:u8         piece number 32 * group + place  (big-endian)
//
// As in a counter, the version of all these rows is that of the write which began the value. Changes
// leave it alone and raise `changed`. So a SET or DEL replaces the value as a whole, and pieces of two
// values never mix. What no piece holds reads as zero bytes.
//
// Merge, at equal versions: the piece that was changed last; the expiry that was set last; the greater
// length.
//
// Thread safety: pure functions and values.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "storage/base/status.h"
#include "storage/row/row.h"

namespace syntropy {

/// With its key and header, a piece fits into 4 KiB of memory. Part of the disk format.
inline constexpr size_t kPieceBytes = 3840;
inline constexpr size_t kPieceNameBytes = 5;
/// What the row of a piece has before the string's bytes.
inline constexpr size_t kPieceHeaderBytes = row_detail::kHeaderBytes + sizeof(Version);
/// No string is longer.
inline constexpr uint64_t kMostStringBytes = uint64_t{1} << 32;

struct LongString {
  Version version;             // of the row
  uint64_t expires_at_ms = 0;  // Unix time; 0: never
  Version changed;             // the newest change to any part of it
  Version expiry_version;
  uint64_t bytes = 0;
  uint32_t pieces = 0;  // at least so many were written: a node that has fewer lacks some
};

/// kCorruption when the payload of `row`, a kLongString, is ill-formed.
Result<LongString> parse_long_string(const RowView& row);
/// The encoded row.
std::string encode_long_string(const LongString& head);

struct Piece {
  Version changed;
  std::string_view bytes;  // points into the row
};

/// kCorruption when the payload of `row`, a kPiece, is ill-formed.
Result<Piece> parse_piece(const RowView& row);
/// Replaces `out` by the encoded row. `version` is that of the head.
void encode_piece(Version version, const Piece& piece, std::string* out);
/// Of the piece that begins at byte `number * kPieceBytes`.
std::string piece_name(uint64_t number);
/// The reverse. `name` has kPieceNameBytes.
uint64_t piece_number(std::string_view name);

/// merge() of two heads, or two pieces, of one version. False, and nothing is appended, for others.
bool merge_long_strings(const RowView& a, const RowView& b, std::string* out);

}  // namespace syntropy
