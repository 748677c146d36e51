// The payload of FUNCTION DUMP and FUNCTION RESTORE. rdb_string.h has its parts.
//
//   payload = *( %xF5 string ) version crc        each string is the code of a library
//
// Thread safety: pure functions.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "storage/base/status.h"

namespace syntropy {

/// Appends one library. A dump file holds it in the same form.
void append_rdb_library(std::string* out, std::string_view code);

/// The code of each library. kCorruption, with Redis' text, if the payload is ill-formed or holds
/// more than `max_bytes` in all, or more than 100,000 libraries.
Result<std::vector<std::string>> decode_function_payload(std::string_view payload,
                                                         size_t max_bytes);

}  // namespace syntropy
