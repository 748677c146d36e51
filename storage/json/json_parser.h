// Parses JSON text (RFC 8259), with simdjson. It passes over a byte order mark. An integer that doesn't fit
// into 64 bits becomes a double. Of two members with one name, the last counts.
//
// Errors are kInvalidArgument, with line and column: wrong syntax, invalid UTF-8, a lone surrogate, a number
// that no double holds, or nesting beyond kMaxJsonNesting. Or the error is that of the current RequestBudget, from
// which the work and the tree's memory are taken.
//
// Thread safety: functions of the caller's data. Each thread keeps the buffers for short texts.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "storage/base/status.h"
#include "storage/json/json_value.h"

namespace syntropy {

Result<JsonValue> parse_json(std::string_view text);

/// Checks the syntax, and builds no tree. It needs about as much memory as the text has.
Status check_json(std::string_view text);

/// For the reader of a large document in any encoding. The tree of an ordinary document takes more memory than
/// the current RequestBudget allows for that much input, so this counts the document as up to four times its size.
/// `values`: about how many the document has.
void allow_for_json_tree(std::string_view encoded, uint64_t values);

bool is_utf8(std::string_view text);

}  // namespace syntropy
