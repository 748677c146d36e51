#include "storage/types/ordered_reader.h"

#include <algorithm>

#include "storage/row/score.h"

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

bool OrderedReader::Element::operator<(const Element& other) const {
  const int order = score.compare(other.score);
  return order != 0 ? order < 0 : name < other.name;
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
    view_ = *parse_collection(value.row);
  }
}

size_t OrderedReader::score_bytes() const { return has_scores(owner_.kind) ? kScoreBytes : 0; }

const std::vector<OrderedReader::Element>& OrderedReader::sorted() const {
  if (!sorted_.empty()) return sorted_;
  sorted_.reserve(view_.living);
  ElementReader reader(view_.elements);
  for (ElementView element; reader.next(&element);) {
    const RowView row = element.row();
    if (row.kind != RowKind::kTombstone)
      sorted_.push_back({row.payload.substr(0, score_bytes()), element.name, row.payload});
  }
  if (has_scores(owner_.kind)) std::sort(sorted_.begin(), sorted_.end());
  return sorted_;
}

std::optional<std::string_view> OrderedReader::find(std::string_view name) const {
  if (parts_) {
    const RowPlace at = parts_->find(name);
    const std::optional<RowView> part = parts_->row_at(at);
    if (!part || parts_->life(*part, at.row_key) != Life::kCounted) return std::nullopt;
    tick_.store().rows().pin(at.row);
    return part->payload;
  }
  ElementReader reader(view_.elements);
  for (ElementView element; reader.next(&element);) {
    if (element.name != name) continue;
    const RowView row = element.row();
    if (row.kind != RowKind::kTombstone) return row.payload;
  }
  return std::nullopt;
}

uint64_t OrderedReader::rank(std::string_view key) const {
  if (parts_) return std::min(parts_->order().rank(key), size());
  const std::vector<Element>& elements = sorted();
  const Element wanted{key.substr(0, score_bytes()), key.substr(score_bytes()), {}};
  return static_cast<uint64_t>(std::lower_bound(elements.begin(), elements.end(), wanted) -
                               elements.begin());
}

void OrderedReader::walk(RankRange ranks, bool backwards, const Visitor& visit) const {
  if (parts_) return walk_index(ranks, backwards, /*with_values=*/true, visit);
  for (uint64_t i = 0; i < ranks.size(); ++i) {
    const Element& element = sorted()[backwards ? ranks.to - 1 - i : ranks.from + i];
    if (!visit(element.name, element.value)) return;
  }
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
  const auto visit_leaf = [&](const OrderNode& leaf, size_t from, size_t to) {
    constexpr size_t kEntriesPerPart = 8;  // cost as much as reading one
    if (!tick_.allow_long_read((to - from) / kEntriesPerPart)) return false;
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
  if (!tick_.allow_long_read(1)) return false;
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
    return true;
  });
  return elements;
}

void OrderedReader::walk_names(RankRange ranks, const Visitor& visit) const {
  if (parts_) return walk_index(ranks, false, /*with_values=*/false, visit);
  walk(ranks, false, visit);
}

std::vector<std::string> OrderedReader::names(RankRange ranks) const {
  std::vector<std::string> names;
  walk_names(ranks, [&](std::string_view name, std::string_view) {
    names.emplace_back(name);
    return true;
  });
  return names;
}

}  // namespace syntropy
