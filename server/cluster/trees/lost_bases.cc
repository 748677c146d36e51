#include "server/cluster/trees/lost_bases.h"

#include <map>
#include <optional>
#include <string>

#include "server/cluster/trees/slot_marks.h"
#include "storage/row/local_keys.h"

namespace syntropy {

std::vector<RowMark> recover_marks(Keyspace& keyspace, const PendingSegments& pending,
                                   uint64_t segment, std::span<const uint32_t> numbers) {
  std::vector<RowMark> marks(numbers.size());
  std::vector<std::optional<uint64_t>> positions(numbers.size());
  std::map<uint64_t, RowMark> replaced;
  for (size_t i = 0; i < numbers.size(); ++i) {
    std::string key;
    std::optional<std::string> value;
    (void)keyspace.engine().log()->read_dirty(segment, numbers[i], &key, &value);  // for the key
    if (!is_row_key(key) || !has_mark(key)) continue;
    positions[i] = position_of(make_mark(key, 0, 0).element);
    replaced[*positions[i]] = {};
    if (const RowRef row = keyspace.cached_row(key)) marks[i] = mark_record(key, row->value());
  }
  // Afterwards, because the cache shows a commit's rows only when the trees have heard of that commit.
  pending.find_replaced_after(segment, &replaced);
  for (size_t i = 0; i < numbers.size(); ++i) {
    if (positions[i] && replaced[*positions[i]].element != 0) marks[i] = replaced[*positions[i]];
  }
  return marks;
}

}  // namespace syntropy
