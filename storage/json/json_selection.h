// The values of a document that a path selects, as RFC 9535 defines them.
//
// RedisJSON's additions to filters:
//   1. An operand may select several values. A comparison holds if it holds for any of them, but "!=" holds if
//      "==" doesn't.
//   2. false is less than true.
//   3. "=~" looks for a regular expression (json_pattern.h).
//
// Work and memory are taken from the current RequestBudget.
//
// Thread safety: functions of the caller's data.
#pragma once

#include <functional>
#include <span>
#include <vector>

#include "storage/base/status.h"
#include "storage/json/json_path.h"
#include "storage/json/json_value.h"

namespace syntropy {

/// They point into one document. A value may occur twice, or lie within another one.
using JsonMatches = std::vector<JsonValue*>;

/// In the order of RFC 9535. If the selection is about to take more than some milliseconds, it calls
/// `may_take_long` once, unless that is empty.
/// kIncomplete: `may_take_long` has returned false. kInvalidArgument: the budget is exceeded, or the path has an
/// invalid regular expression.
Result<JsonMatches> select_json(std::span<const JsonSegment> path, JsonValue& root,
                                const std::function<bool()>& may_take_long = {});

/// Those matches that lie within no other one, each once, in the order of the document.
JsonMatches outermost_matches(JsonValue& root, JsonMatches matches);

}  // namespace syntropy
