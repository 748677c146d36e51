#include "storage/types/ordered_value.h"

namespace syntropy {

void OrderedValue::change(std::span<ElementChange> changes) {
  if (changes.empty() || tick().is_too_long()) return;
  tick().change_elements(db_, key_, kind_, changes);
}

std::vector<NamedValue> OrderedValue::pop(uint64_t count, bool from_end) {
  std::vector<NamedValue> popped = copy(all().part(0, count, from_end), from_end);
  std::vector<ElementChange> changes;
  changes.reserve(popped.size());
  for (const NamedValue& element : popped)
    changes.push_back({element.name, ElementChange::What::kRemove, {}});
  change(changes);
  return popped;
}

void OrderedValue::remove(std::span<const std::string> names) {
  std::vector<ElementChange> changes;
  changes.reserve(names.size());
  for (const std::string& name : names) changes.push_back({name, ElementChange::What::kRemove, {}});
  change(changes);
}

}  // namespace syntropy
