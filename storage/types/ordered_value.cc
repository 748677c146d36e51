#include "storage/types/ordered_value.h"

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
  std::vector<std::string> names;
  names.reserve(ranks.size());
  walk(ranks, from_end, [&](std::string_view name, std::string_view value) {
    names.emplace_back(name);
    return visit(name, value);
  });
  remove(names);
}

void OrderedValue::remove(std::span<const std::string> names) {
  std::vector<ElementChange> changes;
  changes.reserve(names.size());
  for (const std::string& name : names) changes.push_back({name, ElementChange::What::kRemove, {}});
  change(changes);
}

}  // namespace syntropy
