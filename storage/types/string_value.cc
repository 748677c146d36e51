#include "storage/types/string_value.h"

#include <cassert>
#include <charconv>

#include "storage/row/counter.h"
#include "storage/row/joinable.h"
#include "storage/row/score.h"

namespace syntropy {

std::string_view string_value(const RowView& row, DigitsBuffer* buffer) {
  if (row.kind == RowKind::kString) return row.payload;
  if (layout_of(row.kind) == Layout::kJoinable) return parse_joinable(row)->state;
  if (row.kind == RowKind::kScoreCounter) return row.payload.substr(0, kScoreBytes);
  assert(row.kind == RowKind::kCounter);
  const Result<int64_t> value = counter_value_saturated(row);
  char* begin = buffer->data();
  const char* end = std::to_chars(begin, begin + buffer->size(), *value).ptr;
  return {begin, static_cast<size_t>(end - begin)};
}

}  // namespace syntropy
