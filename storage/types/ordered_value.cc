#include "storage/types/ordered_value.h"

#include <boost/container/small_vector.hpp>

namespace syntropy {

void OrderedValue::change(std::span<ElementChange> changes) {
  if (changes.empty() || tick().is_too_long()) return;
  tick().change_elements(db_, key_, kind_, changes);
}

std::vector<NamedValue> OrderedValue::pop(uint64_t count, bool from_end) {
  std::vector<NamedValue> popped;
  pop_while(count, from_end, [&](std::string_view name, std::string_view value) {
    popped.push_back({std::string(name), std::string(value)});
    return true;
  });
  return popped;
}

void OrderedValue::pop_while(uint64_t count, bool from_end, const Visitor& visit) {
  const RankRange ranks = all().part(0, count, from_end);
  boost::container::small_vector<char, 64> names;  // one after the other
  boost::container::small_vector<size_t, 2> ends;
  const auto take = [&](std::string_view name, std::string_view value) {
    names.insert(names.end(), name.begin(), name.end());
    ends.push_back(names.size());
    return visit(name, value);
  };
  walk(ranks, from_end, std::cref(take));
  boost::container::small_vector<ElementChange, 2> changes;
  changes.reserve(ends.size());
  for (size_t begin = 0; const size_t end : ends) {
    const std::string_view name(names.data() + begin, end - begin);
    changes.push_back({name, ElementChange::What::kRemove, {}});
    begin = end;
  }
  change({changes.data(), changes.size()});
}

void OrderedValue::remove(std::span<const std::string> names) {
  std::vector<ElementChange> changes;
  changes.reserve(names.size());
  for (const std::string& name : names) changes.push_back({name, ElementChange::What::kRemove, {}});
  change(changes);
}

}  // namespace syntropy
