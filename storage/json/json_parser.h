// Parses JSON text (RFC 8259), with simdjson. It passes over a byte order mark. An integer that doesn't fit
// into 64 bits becomes a double. Of two members with one name, the last counts.
//
// Errors are kInvalidArgument, with line and column: wrong syntax, invalid UTF-8, a lone surrogate, a number
// that no double holds, or nesting beyond kMaxJsonNesting.
//
// Thread safety: pure functions. Each thread keeps the buffers for short texts.
#pragma once

#include <span>
#include <string>
#include <string_view>

#include "storage/base/status.h"
#include "storage/json/json_value.h"

namespace syntropy {

/// The names of the members that lead to the part of a document that is wanted. Empty: all of it.
using JsonFocus = std::span<const std::string>;

/// Builds only what lies in `focus`. An object on the way there keeps at most the named member. Any other
/// value on the way becomes null.
Result<JsonValue> parse_json(std::string_view text, JsonFocus focus = {});

bool is_utf8(std::string_view text);

}  // namespace syntropy
