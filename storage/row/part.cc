#include "storage/row/part.h"

#include "storage/row/long_string.h"

namespace syntropy {
namespace {

bool has_its_place(const RowKeyView& key, const RowView& row) {
  const RowKind kind = row.kind;
  if (key.subkey.empty()) return kind != RowKind::kPiece && kind != RowKind::kScoreCounter;
  const RowKind head = owner_of(key).kind;
  const auto is_well_formed = kind_entry(head).is_element;
  if (is_well_formed != nullptr && !is_well_formed(name_of(key), row)) return false;
  if (is_collection(head)) return is_element_of(head, row);
  return head == RowKind::kLongString && kind == RowKind::kPiece &&
         name_of(key).size() == kPieceNameBytes;
}

}  // namespace

std::string PartOwner::head_key() const {
  std::string row_key;
  encode_row_key(db, key, {}, &row_key);
  return row_key;
}

std::string PartOwner::part_key(std::string_view name) const {
  return part_row_key(head_key(), kind, name);
}

std::string parts_begin(uint16_t slot) {
  std::string position;
  encode_row_position(slot, kPartsArea, 0, &position);
  return position;
}

std::string parts_end(uint16_t slot) {
  std::string position;
  encode_row_position(static_cast<uint16_t>(slot + 1), 0, 0, &position);
  return position;
}

Version part_floor(const RowView& first_row, RowKind kind) {
  if (first_row.kind != kind)
    return is_collection(kind) ? floor_under(first_row) : first_row.version;
  // Pieces have the very version of their head.
  if (kind == RowKind::kLongString) return {first_row.version.stamp, first_row.version.writer - 1};
  return floor_of(first_row);
}

Status check_row(const RowKeyView& key, const RowView& row) {
  if (!has_its_place(key, row)) {
    return Status::corruption(key.subkey.empty() ? "found a part instead of a key's first row"
                                                 : "found a row among parts of another kind");
  }
  return check_layout(row);
}

}  // namespace syntropy
