// The values of a document that a path selects.
//
// A filter tests each item of an array, and each member of an object. In a comparison, a path stands for a
// value only if it selects exactly one. Numbers, strings and booleans are ordered among their own type. "=~" has
// the syntax of RE2, so it takes linear time.
//
// Thread safety: pure functions.
#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include "storage/base/status.h"
#include "storage/json/json_path.h"
#include "storage/json/json_value.h"

namespace syntropy {

/// They point into one document. A value may occur twice, or lie within another one.
using JsonMatches = std::vector<JsonValue*>;

/// A path may visit so many values, and kJsonVisitsPerValue more for each value of the document.
inline constexpr uint64_t kMaxJsonVisits = 10'000'000;
inline constexpr uint64_t kJsonVisitsPerValue = 10;

/// In the order of RFC 9535. kInvalidArgument: the path visits too many values, or has an invalid regular
/// expression.
Result<JsonMatches> select_json(std::span<const JsonSegment> path, JsonValue& root);

/// Those matches that lie within no other one, each once, in the order of the document.
JsonMatches outermost_matches(JsonValue& root, JsonMatches matches);

}  // namespace syntropy
