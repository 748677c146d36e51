#include "storage/types/ordered_value.h"

namespace syntropy {

void OrderedValue::change(std::span<ElementChange> changes) {
  if (changes.empty() || tick().long_command().is_too_long()) return;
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
  if (!tick().long_command().allow_write(ranks.size(), 0)) return;
  if (ranks.size() == 1 && is_in_row()) {  // then the name stays valid, and needs no copy
    ElementChange removal{{}, ElementChange::What::kRemove, {}};
    walk(ranks, from_end, [&](std::string_view name, std::string_view value) {
      removal.name = name;
      return visit(name, value);
    });
    return change({&removal, 1});
  }
  ElementWriter writer(tick(), target());
  const auto take = [&](std::string_view name, std::string_view value) {
    return writer.remove(name) && visit(name, value);
  };
  walk(ranks, from_end, std::cref(take));
  writer.finish();
}

uint64_t OrderedValue::remove_if(RankRange ranks,
                                 const std::function<bool(std::string_view name)>& is_chosen) {
  ElementWriter writer(tick(), target());
  walk_names(ranks, [&](std::string_view name, std::string_view) {
    return !is_chosen(name) || writer.remove(name);
  });
  writer.finish();
  return writer.count();
}

}  // namespace syntropy
