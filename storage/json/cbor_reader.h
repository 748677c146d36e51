// Reads a JSON value from CBOR (RFC 8949), as Redis 8.8 writes it into dumps. Lengths are definite. An array of
// numbers may be a little-endian typed array of RFC 8746, or have the private tag 65536 of 16-bit brain floats.
// The floats of such an array become the numbers that Redis prints for them (json_floats.h).
//
// Thread safety: a function of the caller's data.
#pragma once

#include <string_view>

#include "storage/base/status.h"
#include "storage/json/json_value.h"

namespace syntropy {

/// A float that is not finite becomes null. kCorruption: the bytes are not exactly one such value, or it is
/// nested deeper than kMaxJsonNesting. kInvalidArgument: it exceeds the current RequestBudget.
Result<JsonValue> read_cbor_as_json(std::string_view bytes);

}  // namespace syntropy
