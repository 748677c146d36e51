#include "storage/row/long_string.h"

#include <algorithm>
#include <utility>

#include "storage/base/coding.h"

namespace syntropy {

Result<LongString> parse_long_string(const RowView& row) {
  LongString head;
  head.version = row.version;
  head.expires_at_ms = row.expires_at_ms;
  ByteReader reader(row.payload);
  read_version(&reader, &head.changed);
  read_version(&reader, &head.expiry_version);
  reader.read_fixed64_le(&head.bytes);
  reader.read_fixed32_le(&head.pieces);
  if (!reader.at_end() || head.version.writer == 0 || head.expiry_version < head.version ||
      head.changed < head.expiry_version || head.bytes > kMostStringBytes) {
    return Status::corruption("the head of a long string is ill-formed");
  }
  return head;
}

std::string encode_long_string(const LongString& head) {
  const RowView header{RowKind::kLongString, head.version, head.expires_at_ms, {}};
  constexpr size_t kPayloadBytes = 2 * sizeof(Version) + sizeof(head.bytes) + sizeof(head.pieces);
  std::string row;
  ByteWriter writer = append_room(&row, encoded_bytes(header) + kPayloadBytes);
  write_row(&writer, header);
  write_version(&writer, head.changed);
  write_version(&writer, head.expiry_version);
  writer.write_le<uint64_t>(head.bytes);
  writer.write_le<uint32_t>(head.pieces);
  return row;
}

Result<Piece> parse_piece(const RowView& row) {
  Piece piece;
  ByteReader reader(row.payload);
  if (!read_version(&reader, &piece.changed) || piece.changed < row.version ||
      reader.rest().size() > kPieceBytes || row.expires_at_ms != 0) {
    return Status::corruption("a piece of a long string is ill-formed");
  }
  piece.bytes = reader.rest();
  return piece;
}

void encode_piece(Version version, const Piece& piece, std::string* out) {
  out->clear();
  encode_row({RowKind::kPiece, version, 0, {}}, out);
  put_version(out, piece.changed);
  out->append(piece.bytes);
}

constexpr uint64_t kNeighbours = 32;  // pieces that lie together

uint64_t piece_number(std::string_view name) {
  return load_be<uint32_t>(name.data()) * kNeighbours + static_cast<uint8_t>(name.back());
}

std::string piece_name(uint64_t number) {
  std::string name;
  put_fixed32_be(&name, static_cast<uint32_t>(number / kNeighbours));
  name.push_back(static_cast<char>(number % kNeighbours));
  return name;
}

bool merge_long_strings(const RowView& a, const RowView& b, std::string* out) {
  if (a.kind != b.kind || a.version != b.version) return false;
  if (a.kind == RowKind::kPiece) {
    const Result<Piece> left = parse_piece(a);
    const Result<Piece> right = parse_piece(b);
    if (!left.ok() || !right.ok()) return false;
    const bool first =
        std::pair(left->changed, left->bytes) > std::pair(right->changed, right->bytes);
    encode_row(first ? a : b, out);
    return true;
  }
  if (a.kind != RowKind::kLongString) return false;
  const Result<LongString> left = parse_long_string(a);
  const Result<LongString> right = parse_long_string(b);
  if (!left.ok() || !right.ok()) return false;
  const auto expiry = [](const LongString& head) {
    return std::pair(head.expiry_version, head.expires_at_ms);
  };
  LongString joined = expiry(*left) > expiry(*right) ? *left : *right;
  joined.changed = std::max(left->changed, right->changed);
  joined.bytes = std::max(left->bytes, right->bytes);
  joined.pieces = std::max(left->pieces, right->pieces);
  out->append(encode_long_string(joined));
  return true;
}

}  // namespace syntropy
