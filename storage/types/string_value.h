// What a row holds that is a string to clients: of a key, a hash's field or a set's member.
//
// Thread safety: pure functions.
#pragma once

#include <array>
#include <string_view>

#include "storage/row/row.h"

namespace syntropy {

/// Room for the decimal digits of a counter.
using DigitsBuffer = std::array<char, 24>;

/// True for the kinds that clients know as a string.
inline bool is_string(const RowView& row) { return kind_entry(row.kind).is_string; }

/// The bytes of a string, counter or joinable row, which point into the row or into `buffer`. The
/// row is one of these, and well-formed, as those are that a tick gives out. A key's string may be in
/// pieces: use StringReader.
std::string_view string_value(const RowView& row, DigitsBuffer* buffer);

}  // namespace syntropy
