#include "storage/types/ordered_reader.h"

#include <algorithm>
#include <utility>

#include "storage/row/score.h"
#include "storage/types/element_budget.h"

namespace syntropy {

RankRange RankRange::part(uint64_t offset, uint64_t count, bool backwards) const {
  offset = std::min(offset, size());
  count = std::min(count, size() - offset);
  return backwards ? RankRange{to - offset - count, to - offset}
                   : RankRange{from + offset, from + offset + count};
}

RankRange RankRange::between(int64_t start, int64_t stop, bool backwards) const {
  const auto length = static_cast<int64_t>(size());
  if (start < 0) start = std::max<int64_t>(start + length, 0);
  if (stop < 0) stop += length;
  if (start > stop) return {};
  return part(static_cast<uint64_t>(start), static_cast<uint64_t>(stop - start) + 1, backwards);
}

OrderedReader::OrderedReader(Tick& tick, uint16_t db, std::string_view key, RowKind kind)
    : tick_(tick) {
  const std::optional<StoredValue> value = find_value(tick, db, key);
  is_other_type_ = value && value->row.kind != kind;
  if (value && !is_other_type_) open(*value);
}

void OrderedReader::open(const StoredValue& value) {
  owner_ = {value.physical_db, value.key, value.row.kind};
  if (is_spread(value.row)) {
    parts_.emplace(tick_.store(), owner_);
  } else {
    row_ = RowOrder(value.row, block_of(tick_, value));
  }
}

std::optional<std::string_view> OrderedReader::find(std::string_view name) const {
  if (!parts_) return row_.find(name);
  const RowPlace at = parts_->find(name);
  const std::optional<RowView> part = parts_->row_at(at);
  if (!part || parts_->life(*part, at.row_key) != Life::kCounted) return std::nullopt;
  tick_.store().rows().pin(at.row);
  return has_scores(owner_.kind) ? part->payload.substr(0, kScoreBytes) : part->payload;
}

uint64_t OrderedReader::rank(std::string_view key) const {
  return parts_ ? std::min(parts_->order().rank(key), size()) : row_.rank(key);
}

void OrderedReader::walk(RankRange ranks, bool backwards, const Visitor& visit) const {
  if (parts_) return walk_index(ranks, backwards, /*with_values=*/true, visit);
  if (!RequestBudget::current().take_steps(ranks.size() / kRowElementsPerStep)) return;
  row_.walk(ranks.from, ranks.to, backwards, visit);
}

void OrderedReader::walk_index(RankRange ranks, bool backwards, bool with_values,
                               const Visitor& visit) const {
  const auto visit_entry = [&](std::string_view key, std::string_view value) {
    if (has_scores(owner_.kind))
      return key.size() >= kScoreBytes &&
             visit(key.substr(kScoreBytes), key.substr(0, kScoreBytes));
    if (!with_values) return visit(key, {});
    return value.empty() ? visit_part(key, visit) : visit(key, value.substr(1));
  };
  add_collection_input(owner_.key, ranks.size(), size());
  uint64_t walked = 0;
  uint64_t charged = 0;
  const auto visit_leaf = [&](const OrderNode& leaf, size_t from, size_t to) {
    constexpr uint64_t kEntriesPerPart = 8;  // cost as much as reading one
    // A walk that has come so far will likely reach its end. If that is far, it leaves the lock now.
    constexpr uint64_t kProbedEntries = 4096;
    if (!RequestBudget::current().take_steps(to - from)) return false;
    walked += to - from;
    const uint64_t cost = (walked <= kProbedEntries ? walked : ranks.size()) / kEntriesPerPart;
    if (!tick_.long_command().allow_read(cost - std::exchange(charged, cost))) return false;
    while (from < to) {
      const size_t i = backwards ? --to : from++;
      if (!visit_entry(leaf.key(i), leaf.value(i))) return false;
    }
    return true;
  };
  parts_->order().walk(ranks.from, ranks.to, backwards, std::cref(visit_leaf));
}

// An element that is too long for the index. Goes on after a miss, so that one fetch brings all.
bool OrderedReader::visit_part(std::string_view place, const Visitor& visit) const {
  if (!tick_.long_command().allow_read(1)) return false;
  const RowPlace at = parts_->find(place);
  if (const std::optional<RowView> part = parts_->row_at(at)) return visit(place, part->payload);
  TickRows& rows = tick_.store().rows();
  if (rows.ok())
    rows.fail_at(owner_.key, Status::corruption("an element that the order index has is missing"));
  return rows.error().ok();
}

std::vector<NamedValue> OrderedReader::copy(RankRange ranks, bool backwards) const {
  std::vector<NamedValue> elements;
  walk(ranks, backwards, [&](std::string_view name, std::string_view value) {
    elements.push_back({std::string(name), std::string(value)});
    return take_element_copy(name.size() + value.size());
  });
  return elements;
}

std::string OrderedReader::last_name() const {
  if (parts_) return parts_->order().last_key();
  std::string last;
  walk_names(all().part(0, 1, /*backwards=*/true), [&](std::string_view name, std::string_view) {
    last = name;
    return true;
  });
  return last;
}

void OrderedReader::walk_names(RankRange ranks, const Visitor& visit) const {
  if (parts_) return walk_index(ranks, false, /*with_values=*/false, visit);
  walk(ranks, false, visit);
}

std::vector<std::string> OrderedReader::names(RankRange ranks) const {
  std::vector<std::string> names;
  walk_names(ranks, [&](std::string_view name, std::string_view) {
    names.emplace_back(name);
    return take_element_copy(name.size());
  });
  return names;
}

}  // namespace syntropy
