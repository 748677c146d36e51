#include "storage/types/spread_collection.h"

#include <algorithm>

#include "storage/base/slot.h"
#include "storage/keyspace/large/part_expiry.h"
#include "storage/row/score.h"
#include "storage/types/element_budget.h"

namespace syntropy {

uint64_t SpreadCollection::size() const {
  const PartSummary& summary = parts_.summary();
  if (!size_)
    size_ = summary.listed - (summary.expiring == 0 ? 0 : count_due_parts(tick_.store(), owner_));
  return *size_;
}

bool SpreadCollection::is_alive(const RowView& part, std::string_view row_key) const {
  return !part.expired(tick_.now_ms()) && parts_.life(part, row_key) == Life::kCounted;
}

std::optional<RowView> SpreadCollection::living(const RowPlace& at) const {
  const std::optional<RowView> part = parts_.row_at(at);
  return part && is_alive(*part, at.row_key) ? part : std::nullopt;
}

std::optional<RowView> SpreadCollection::find(std::string_view name) const {
  const RowPlace at = parts_.find(name);
  rows_.pin(at.row);
  return living(at);
}

void SpreadCollection::fail() const {
  if (!rows_.ok()) return;
  rows_.fail_at(owner_.key, Status::corruption("the elements do not match the directory"));
}

void SpreadCollection::visit_listed(std::string_view name, const Visitor& visit) const {
  // Of a member there is nothing to know but its name.
  if (!kind_entry(owner_.kind).has_values) return visit(name, RowView{RowKind::kString, {}, 0, {}});
  visit_part(name, parts_.find(name), visit);
}

void SpreadCollection::visit_part(std::string_view name, const RowPlace& at,
                                  const Visitor& visit) const {
  const std::optional<RowView> part = parts_.row_at(at);
  if (!part || parts_.life(*part, at.row_key) != Life::kCounted) return fail();
  if (!part->expired(tick_.now_ms())) visit(name, *part);
}

void SpreadCollection::visit_names(std::span<const std::string_view> names,
                                   std::vector<RowPlace>* places, const Visitor& visit) const {
  RequestBudget::current().take_steps(names.size());  // a refusal fails the read of the next page
  if (!kind_entry(owner_.kind).has_values) {
    for (const std::string_view name : names) visit_listed(name, visit);
    return;
  }
  places->resize(std::max(places->size(), names.size()));
  parts_.prefetch(names, *places);
  for (size_t i = 0; i < names.size(); ++i) {
    RowPlace& at = (*places)[i];
    rows_.look_up(at);
    visit_part(names[i], at, visit);
    at.row = RowRef();
  }
}

// `next_page` returns nullopt at the end. Goes on after a miss, so that one fetch brings all that is missing.
template <class NextPage>
void SpreadCollection::visit_pages(const NextPage& next_page, const Visitor& visit) const {
  // The parts of several pages are asked for together, so that the waits for their memory overlap.
  constexpr size_t kNamesAtOnce = 24;
  std::vector<std::string_view> names;
  std::vector<RowRef> records;  // that the names point into
  std::vector<RowPlace> places;
  while (rows_.error().ok()) {
    std::optional<PartDirectory::Page> page = next_page();
    if (!page) break;
    names.insert(names.end(), page->names.begin(), page->names.end());
    records.push_back(std::move(page->record));
    if (names.size() < kNamesAtOnce) continue;
    visit_names(names, &places, visit);
    names.clear();
    records.clear();
  }
  visit_names(names, &places, visit);
}

// The pages' numbers are the order of their records, so neighbours share a block of a table file. In the
// order of positions, each page would lie in another block than the one before.
void SpreadCollection::walk_pages(uint64_t from, uint64_t to, const Visitor& visit) const {
  const auto next_page = [&]() -> std::optional<PartDirectory::Page> {
    if (from == to) return std::nullopt;
    return parts_.directory().read(from++);
  };
  visit_pages(next_page, visit);
}

uint64_t SpreadCollection::scan(uint64_t cursor, uint64_t count, const Visitor& visit) const {
  if (!tick_.long_command().allow_read(std::min(count, parts_.summary().listed))) return 0;
  add_collection_input(owner_.key, count, parts_.summary().listed);
  // Positions are this node's own. A cursor names the seed that they come from, and one of another
  // node begins anew. It fits into the 53 bits that every client can hold.
  const uint64_t tag = parts_.summary().seed % (uint64_t{1} << 20);
  uint64_t next = cursor / PartDirectory::kEnd == tag ? cursor % PartDirectory::kEnd : 0;
  uint64_t seen = 0;
  const auto next_page = [&]() -> std::optional<PartDirectory::Page> {
    if (seen >= count || next == PartDirectory::kEnd) return std::nullopt;
    PartDirectory::Page page = parts_.directory().read_on(&next);
    seen += std::max<size_t>(page.names.size(), 1);
    return page;
  };
  visit_pages(next_page, visit);
  return next == PartDirectory::kEnd ? 0 : tag * PartDirectory::kEnd + next;
}

void SpreadCollection::for_each_name(const std::function<bool(std::string_view)>& visit) const {
  constexpr uint64_t kPagesPerStep = 16;
  const PartSummary& summary = parts_.summary();
  add_collection_input(owner_.key, summary.listed, summary.listed);
  bool goes_on = true;
  const Visitor take = [&](std::string_view name, const RowView&) {
    goes_on = goes_on && visit(name);
  };
  for (uint64_t from = 0; from < summary.pages && goes_on && !rows_.is_over_budget();
       from += kPagesPerStep) {
    const uint64_t to = std::min(from + kPagesPerStep, summary.pages);
    if (!tick_.long_command().allow_read((to - from) * summary.listed / summary.pages)) return;
    walk_pages(from, to, take);
  }
}

// Whether reading all parts of the slot in their order is quicker than seeking ours one by one.
bool SpreadCollection::fills_its_slot() const {
  constexpr uint64_t kStepsPerSeek = 16;
  return has_at_most_parts(rows_, slot_of(owner_.key), kStepsPerSeek * parts_.summary().listed);
}

void SpreadCollection::walk_slot(const Visitor& visit) const {
  const uint16_t slot = slot_of(owner_.key);
  rows_.walk(parts_begin(slot), parts_end(slot),
             [&](std::string_view row_key, std::string_view value) {
               const Result<RowKeyView> key = decode_row_key(row_key);
               if (!key.ok() || key->subkey.empty() || owner_of(*key) != owner_) return true;
               const Result<RowView> part = decode_row(value);
               if (part.ok() && check_row(*key, *part).ok() && is_alive(*part, row_key))
                 visit(name_of(*key), *part);
               return true;
             });
}

// The order index of a sorted set has the scores, so no part is read.
void SpreadCollection::walk_order(const Visitor& visit) const {
  const auto visit_leaf = [&](const OrderNode& leaf, size_t from, size_t to) {
    if (!RequestBudget::current().take_steps(to - from)) return false;
    for (; from < to && leaf.key(from).size() >= kScoreBytes; ++from) {
      const std::string_view key = leaf.key(from);
      visit(key.substr(kScoreBytes), RowView{RowKind::kString, {}, 0, key.substr(0, kScoreBytes)});
    }
    return true;
  };
  parts_.order().walk(0, parts_.summary().listed, false, visit_leaf);
}

void SpreadCollection::for_each(const Visitor& visit) const {
  if (tick_.long_command().allow_read(parts_.summary().listed)) visit_all(visit);
}

// Only its part says whether a field has expired. And a snapshot may be walked in another order.
void SpreadCollection::list_names(const Visitor& visit) const {
  if (!tick_.long_command().allow_read(parts_.summary().listed)) return;
  if (parts_.summary().expiring != 0 || rows_.is_frozen() || has_scores(owner_.kind))
    return visit_all(visit);
  add_collection_input(owner_.key, parts_.summary().listed, parts_.summary().listed);
  uint64_t visited = 0;
  for (uint64_t number = 0; number < parts_.summary().pages && rows_.error().ok(); ++number) {
    const PartDirectory::Page page = parts_.directory().read(number);
    for (const std::string_view name : page.names) visit(name, RowView{});
    visited += page.names.size();
    RequestBudget::current().take_steps(page.names.size());
  }
  if (visited != size()) fail();
}

void SpreadCollection::list_members(const Visitor& visit) const {
  if (tick_.long_command().allow_read(parts_.summary().listed / kMembersPerRead)) visit_all(visit);
}

void SpreadCollection::visit_all(const Visitor& visit) const {
  add_collection_input(owner_.key, parts_.summary().listed, parts_.summary().listed);
  uint64_t visited = 0;
  const Visitor counting = [&](std::string_view name, const RowView& row) {
    ++visited;
    visit(name, row);
  };
  if (has_scores(owner_.kind)) {
    walk_order(counting);
  } else if (rows_.is_frozen() && kind_entry(owner_.kind).has_values && fills_its_slot()) {
    walk_slot(counting);  // lookups in a snapshot add nothing to the row cache
  } else {
    walk_pages(0, parts_.summary().pages, counting);
  }
  if (visited != size()) fail();
}

// Draws a page and a place on it until a name stands there, so that full pages count for more.
std::optional<NamedValue> SpreadCollection::any(Random& random) const {
  const PartSummary& summary = parts_.summary();
  const uint64_t places = 3 * summary.listed / summary.pages + 4;  // hardly any page has more
  std::optional<NamedValue> chosen;
  DigitsBuffer digits;
  while (!chosen && rows_.ok() && tick_.long_command().allow_read(1)) {
    const PartDirectory::Page page = parts_.directory().read(random.below(summary.pages));
    const uint64_t place = random.below(std::max<uint64_t>(places, page.names.size()));
    if (place >= page.names.size()) continue;
    visit_listed(page.names[place], [&](std::string_view name, const RowView& row) {
      chosen = {std::string(name), std::string(string_value(row, &digits))};
    });
  }
  return chosen;
}

}  // namespace syntropy
