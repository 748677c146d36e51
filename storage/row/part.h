// Parts: the further rows of a large value. A collection that has outgrown its row has one for each
// element, a long string one for each piece. The key's first row is then the *head*.
//
//   subkey := kind:u8 name        the kind of the head; an element's name, or that of a piece
//
// A part is a row like any other: logged, merged, compared and purged by itself, so parts and heads may
// come in any order. The head says which parts belong to the value (part_floor()). It is written with
// every change, and none of them is newer than it.
//
// Thread safety: pure functions and values.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "storage/base/status.h"
#include "storage/row/collection.h"
#include "storage/row/row.h"

namespace syntropy {

/// Whose the parts are. `key` is not owned.
struct PartOwner {
  uint16_t db = 0;  // physical
  std::string_view key;
  RowKind kind = RowKind::kHash;

  // Encoded row keys.
  std::string head_key() const;
  std::string part_key(std::string_view name) const;
  bool operator==(const PartOwner&) const = default;
};

// Of a row key that has a subkey.
inline PartOwner owner_of(const RowKeyView& part) {
  return {part.db, part.key, static_cast<RowKind>(part.subkey.front())};
}
inline std::string_view name_of(const RowKeyView& part) { return part.subkey.substr(1); }

/// All parts of a slot lie from parts_begin() on, before parts_end().
std::string parts_begin(uint16_t slot);
std::string parts_end(uint16_t slot);

/// Whether a first row is a head.
inline bool has_parts(const RowView& row) {
  return layout_of(row.kind) == Layout::kLongString || is_spread(row);
}

/// The kind of an encoded row, if it is a head.
inline std::optional<RowKind> kind_of_parts(std::string_view row) {
  // Strings and counters, which most writes are, needn't be decoded.
  if (!may_have_parts(peek_kind(row))) return std::nullopt;
  const Result<RowView> head = decode_row(row);
  return head.ok() && has_parts(*head) ? std::optional(head->kind) : std::nullopt;
}

/// Parts of that kind with a version up to this are dead, given the key's first row: they were
/// deleted or overwritten with the key, or have lapsed. Only a lapse that turns out void lowers it.
Version part_floor(const RowView& first_row, RowKind kind);

/// kCorruption when the row is ill-formed, or of a kind that has no place at such a key.
Status check_row(const RowKeyView& key, const RowView& row);

}  // namespace syntropy
