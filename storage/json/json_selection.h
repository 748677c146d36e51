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

/// The indexes that a selector takes from an array, in their order.
struct SelectedIndexes {
  int64_t first = 0;
  int64_t step = 1;
  uint64_t count = 0;

  uint64_t at(uint64_t number) const {
    return static_cast<uint64_t>(first + (step * static_cast<int64_t>(number)));
  }
};
/// `selector` is an index or a slice.
SelectedIndexes selected_indexes(const JsonSelector& selector, uint64_t array_size);

/// Applies the path to each of `starts`. A filter's "$" is the first of them.
/// In the order of RFC 9535. If the selection is about to take more than some milliseconds, it calls
/// `may_take_long` once, unless that is empty.
/// kIncomplete: `may_take_long` has returned false. kInvalidArgument: the budget is exceeded, or the path has an
/// invalid regular expression.
Result<JsonMatches> select_json(std::span<const JsonSegment> path, JsonMatches starts,
                                const std::function<bool()>& may_take_long = {});

/// Those matches that lie within no other one, each once. All lie in `trees`, of which none lies in another.
JsonMatches outermost_matches(const JsonMatches& trees, JsonMatches matches);

}  // namespace syntropy
