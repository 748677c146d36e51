// Says why simdjson has refused a text. It tells no position, and it refuses integers beyond 64 bits.
//
// Thread safety: a function of the caller's data.
#pragma once

#include <string>
#include <string_view>

#include "storage/base/status.h"

namespace syntropy {

/// The text with ".0" behind each integer that doesn't fit into 64 bits. kInvalidArgument names the first
/// error, such as "expected value at line 1 column 7". Both count from 1, and columns count bytes.
/// Or the error is that of the current RequestBudget.
Result<std::string> check_json_syntax(std::string_view text);

}  // namespace syntropy
