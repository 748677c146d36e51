// A living element of a sorted set or list, in a checked row. It has no expiry (is_element_of()).
//
// Thread safety: pure functions.
#pragma once

#include <cstdint>
#include <string_view>

#include "storage/base/coding.h"
#include "storage/row/collection.h"
#include "storage/row/score.h"

namespace syntropy {

/// The encoded score of a member, or the content of a list's element.
inline std::string_view ordered_payload(std::string_view element_row) {
  if (element_row[0] == kHistoryRowFormat) return decode_row(element_row)->payload;
  const bool is_counted = element_row[1] == static_cast<char>(RowKind::kScoreCounter);
  element_row.remove_prefix(encoded_bytes(RowView{}));
  return is_counted ? element_row.substr(0, kScoreBytes) : element_row;
}

/// A number that sorts as the member's score does.
inline uint64_t score_number(const ElementView& member) {
  return load_be<uint64_t>(ordered_payload(member.value).data());
}

}  // namespace syntropy
