#include "storage/types/hash.h"

#include <algorithm>
#include <boost/container/small_vector.hpp>
#include <cassert>

#include "storage/row/counter.h"
#include "storage/types/collection_reader.h"

namespace syntropy {

size_t set_fields(Tick& tick, uint16_t db, std::string_view key,
                  std::span<const std::string_view> pairs) {
  assert(pairs.size() % 2 == 0);
  boost::container::small_vector<ElementChange, 2> changes(pairs.size() / 2);
  for (size_t i = 0; i < changes.size(); ++i) {
    changes[i].name = pairs[2 * i];
    changes[i].value = pairs[2 * i + 1];
  }
  tick.change_elements(db, key, RowKind::kHash, {changes.data(), changes.size()});
  const auto is_new = [](const ElementChange& change) { return !change.was_there; };
  return static_cast<size_t>(std::count_if(changes.begin(), changes.end(), is_new));
}

bool add_field(Tick& tick, uint16_t db, std::string_view key, std::string_view field,
               std::string_view value) {
  ElementChange change;
  change.name = field;
  change.what = ElementChange::What::kAdd;
  change.value = value;
  tick.change_elements(db, key, RowKind::kHash, {&change, 1});
  return !change.was_there;
}

Result<int64_t> increment_field(Tick& tick, uint16_t db, std::string_view key,
                                std::string_view field, int64_t delta) {
  const std::optional<RowView> row = CollectionReader(tick, db, key, RowKind::kHash).find(field);
  int64_t value = 0;
  if (row) {
    const Result<int64_t> present = counter_value_saturated(*row);
    if (!present.ok()) return Status::not_found("the field holds no integer");
    value = *present;
  }
  int64_t sum = 0;
  if (__builtin_add_overflow(value, delta, &sum)) {
    return Status::unavailable("the sum does not fit into 64 bits");
  }
  ElementChange change;
  change.name = field;
  change.what = ElementChange::What::kCount;
  change.delta = delta;
  tick.change_elements(db, key, RowKind::kHash, {&change, 1});
  return sum;
}

}  // namespace syntropy
