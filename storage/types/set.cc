#include "storage/types/set.h"

#include <algorithm>
#include <optional>
#include <string>
#include <vector>

#include "storage/keyspace/spool/element_sorter.h"
#include "storage/types/algebra/member_lookup.h"
#include "storage/types/element_writer.h"

namespace syntropy {
namespace {

std::vector<ElementChange> changes_of(std::span<const std::string_view> names,
                                      ElementChange::What what) {
  std::vector<ElementChange> changes(names.size());
  for (size_t i = 0; i < names.size(); ++i) {
    changes[i].name = names[i];
    changes[i].what = what;
  }
  return changes;
}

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

void unite_sets(Tick& tick, std::span<const CollectionReader> sets, const MemberVisitor& visit) {
  ElementSorter sorter(tick);
  for (const CollectionReader& set : sets) {
    if (!tick.long_command().allow_write(set.size(), 0)) return;
    set.for_each([&](std::string_view member, const RowView&) { sorter.add(member, {}); });
  }
  std::optional<std::string> last;
  sorter.drain([&](std::string_view member, std::string_view) {
    if (member != last) visit(*(last = member));
  });
}

void subtract_sets(std::span<const CollectionReader> sets, const MemberVisitor& visit) {
  if (sets.empty()) return;
  std::vector<const CollectionReader*> others;
  for (const CollectionReader& set : sets.subspan(1)) others.push_back(&set);
  filter_members(sets.front(), others, /*in_all=*/false, UINT64_MAX, visit);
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

void pop_members(Tick& tick, uint16_t db, std::string_view key, const CollectionReader& set,
                 uint64_t count, Random& random, const MemberVisitor& visit) {
  // Drawing a member costs about as much as passing so many.
  constexpr uint64_t kPassesPerDraw = 64;
  uint64_t left = set.size();
  count = std::min(count, left);
  if (!tick.long_command().allow_write(count, 0)) return;
  ElementWriter writer(tick, {db, key, RowKind::kSet});
  const auto pop = [&](std::string_view member) {
    visit(member);
    writer.remove(member);
  };
  if (tick.long_command().spool() == nullptr || count < left / kPassesPerDraw) {
    for (const NamedValue& member : set.sample(count, random)) pop(member.name);
  } else {
    // Selection sampling (Knuth, TAOCP 3.4.2, algorithm S) keeps nothing in memory.
    set.for_each([&](std::string_view member, const RowView&) {
      if (left != 0 && random.below(left--) < count - writer.count()) pop(member);
    });
  }
  writer.finish();
}

void combine_sets(Tick& tick, SetOperation operation, std::span<const CollectionReader> sets,
                  const MemberVisitor& visit) {
  switch (operation) {
    case SetOperation::kIntersection:
      return intersect(sets, UINT64_MAX, visit);
    case SetOperation::kUnion:
      return unite_sets(tick, sets, visit);
    case SetOperation::kDifference:
      return subtract_sets(sets, visit);
  }
}

uint64_t intersection_size(std::span<const CollectionReader> sets, uint64_t limit) {
  uint64_t size = 0;
  intersect(sets, limit, [&](std::string_view) { ++size; });
  return size;
}

}  // namespace syntropy
