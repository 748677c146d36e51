#include "storage/types/set.h"

#include <algorithm>

namespace syntropy {
namespace {

template <class Name>
std::vector<ElementChange> changes_of(std::span<const Name> names, ElementChange::What what) {
  std::vector<ElementChange> changes(names.size());
  for (size_t i = 0; i < names.size(); ++i) {
    changes[i].name = names[i];
    changes[i].what = what;
  }
  return changes;
}

}  // namespace

size_t add_members(Tick& tick, uint16_t db, std::string_view key,
                   std::span<const std::string_view> members) {
  std::vector<ElementChange> changes = changes_of(members, ElementChange::What::kAdd);
  tick.change_elements(db, key, RowKind::kSet, changes);
  const auto is_new = [](const ElementChange& change) { return !change.was_there; };
  return static_cast<size_t>(std::count_if(changes.begin(), changes.end(), is_new));
}

size_t remove_elements(Tick& tick, uint16_t db, std::string_view key, RowKind kind,
                       std::span<const std::string_view> names) {
  std::vector<ElementChange> changes = changes_of(names, ElementChange::What::kRemove);
  tick.change_elements(db, key, kind, changes);
  const auto was_there = [](const ElementChange& change) { return change.was_there; };
  return static_cast<size_t>(std::count_if(changes.begin(), changes.end(), was_there));
}

void put_members(Tick& tick, uint16_t db, std::string_view key,
                 std::span<const std::string> members) {
  std::vector<ElementChange> changes = changes_of(members, ElementChange::What::kPut);
  tick.put_elements(db, key, RowKind::kSet, changes, 0);
}

std::vector<std::string> intersection(std::span<const CollectionReader> sets, size_t most) {
  std::vector<std::string> found;
  const auto smallest = std::min_element(
      sets.begin(), sets.end(),
      [](const CollectionReader& a, const CollectionReader& b) { return a.size() < b.size(); });
  if (smallest == sets.end()) return found;
  const auto look_at = [&](std::string_view member, const RowView&) {
    if (found.size() == most) return;
    const bool in_all = std::all_of(sets.begin(), sets.end(), [&](const CollectionReader& set) {
      return &set == &*smallest || set.contains(member);
    });
    if (in_all) found.emplace_back(member);
  };
  constexpr uint64_t kStep = 256;
  uint64_t cursor = smallest->scan(0, kStep, look_at);
  while (cursor != 0 && found.size() < most) cursor = smallest->scan(cursor, kStep, look_at);
  return found;
}

std::vector<std::string> set_union(std::span<const CollectionReader> sets) {
  std::vector<std::string> found;
  for (const CollectionReader& set : sets) {
    set.for_each([&](std::string_view member, const RowView&) { found.emplace_back(member); });
  }
  std::sort(found.begin(), found.end());
  found.erase(std::unique(found.begin(), found.end()), found.end());
  return found;
}

std::vector<std::string> difference(std::span<const CollectionReader> sets) {
  std::vector<std::string> found;
  if (sets.empty()) return found;
  const std::span<const CollectionReader> others = sets.subspan(1);
  sets.front().for_each([&](std::string_view member, const RowView&) {
    const bool elsewhere =
        std::any_of(others.begin(), others.end(),
                    [&](const CollectionReader& set) { return set.contains(member); });
    if (!elsewhere) found.emplace_back(member);
  });
  return found;
}

}  // namespace syntropy
