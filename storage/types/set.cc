#include "storage/types/set.h"

#include <algorithm>

#include "storage/types/lookup/member_lookup.h"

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

using MemberVisitor = std::function<void(std::string_view member)>;

// Shows at most `limit` members of `first`: those that all `others` have, or else those that none has.
void filter_members(const CollectionReader& first, std::span<const CollectionReader* const> others,
                    bool in_all, uint64_t limit, const MemberVisitor& visit) {
  uint64_t budget_bytes = MemberLookup::kBudgetBytes;
  std::vector<MemberLookup> lookups;
  lookups.reserve(others.size());
  for (const CollectionReader* const set : others) {
    const uint64_t certain = lookups.empty() ? std::min<uint64_t>(first.size(), limit) : 0;
    lookups.emplace_back(*set, certain, budget_bytes);
  }
  const auto look_at = [&](std::string_view member) {
    for (MemberLookup& other : lookups) {
      if (other.score_of(member).has_value() != in_all) return true;
    }
    visit(member);
    return --limit != 0;
  };
  if (limit != UINT64_MAX) return first.for_each_name(look_at);
  first.for_each([&](std::string_view member, const RowView&) { look_at(member); });
}

void intersect(std::span<const CollectionReader> sets, uint64_t limit, const MemberVisitor& visit) {
  if (sets.empty()) return;
  std::vector<const CollectionReader*> by_size;
  for (const CollectionReader& set : sets) by_size.push_back(&set);
  std::ranges::stable_sort(by_size, {}, &CollectionReader::size);
  filter_members(*by_size.front(), std::span(by_size).subspan(1), /*in_all=*/true, limit, visit);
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

std::vector<std::string> intersection(std::span<const CollectionReader> sets) {
  std::vector<std::string> found;
  intersect(sets, UINT64_MAX, [&](std::string_view member) { found.emplace_back(member); });
  return found;
}

uint64_t intersection_size(std::span<const CollectionReader> sets, uint64_t limit) {
  uint64_t size = 0;
  intersect(sets, limit, [&](std::string_view) { ++size; });
  return size;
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
  std::vector<const CollectionReader*> others;
  for (const CollectionReader& set : sets.subspan(1)) others.push_back(&set);
  filter_members(sets.front(), others, /*in_all=*/false, UINT64_MAX,
                 [&](std::string_view member) { found.emplace_back(member); });
  return found;
}

}  // namespace syntropy
