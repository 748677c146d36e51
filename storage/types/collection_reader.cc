#include "storage/types/collection_reader.h"

#include <algorithm>
#include <unordered_set>

#include "storage/keyspace/memo/row_memo.h"
#include "storage/types/element_budget.h"
#include "storage/types/spread_collection.h"

namespace syntropy {
namespace {

constexpr uint32_t kLooksWithoutIndex = 4;
// If more than one in so many are wanted, reading all is quicker than drawing them one by one.
constexpr uint64_t kSparseSample = 4;

// Leaves so many, or all; each as likely as any other.
template <class Element>
void keep_random(uint64_t count, Random& random, std::vector<Element>* elements) {
  count = std::min<uint64_t>(count, elements->size());
  for (size_t i = 0; i < count; ++i)
    std::swap((*elements)[i], (*elements)[i + random.below(elements->size() - i)]);
  elements->resize(count);
}

NamedValue copy_of(std::string_view name, const RowView& row) {
  DigitsBuffer digits;
  return {std::string(name), std::string(string_value(row, &digits))};
}

}  // namespace

CollectionReader::CollectionReader(Tick& tick, uint16_t db, std::string_view key, RowKind kind)
    : tick_(&tick) {
  const std::optional<StoredValue> value = find_value(tick, db, key);
  if (!value) return;
  is_other_type_ = value->row.kind != kind;
  if (!is_other_type_) read(*value);
}

CollectionReader::CollectionReader(Tick& tick, const StoredValue& value) : tick_(&tick) {
  read(value);
}

void CollectionReader::read(const StoredValue& value) {
  owner_ = {value.physical_db, value.key, value.row.kind};
  view_ = *parse_collection(value.row);
  block_ = block_of(*tick_, value);
  exists_ = true;
}

const SpreadCollection* CollectionReader::spread() const {
  if (view_.head.spread != 0 && !spread_)
    spread_ = std::make_shared<SpreadCollection>(*tick_, owner_);
  return spread_.get();
}

size_t CollectionReader::size() const {
  if (spread() != nullptr) return spread_->size();
  if (!view_.may_expire) return view_.living;
  size_t living = 0;
  for_each([&](std::string_view, const RowView&) { ++living; });
  return living;
}

std::optional<RowView> CollectionReader::find(std::string_view name) const {
  if (spread() != nullptr) return spread_->find(name);
  std::optional<RowView> found;
  const auto take = [&](const ElementView& element) {
    const RowView row = element.row();
    if (is_alive(row)) found = row;
  };
  if (const ElementIndex index = kept_index(block_, view_.elements, view_.count)) {
    if (const std::optional<uint32_t> number = index.find(name)) take(index.at(*number));
    return found;
  }
  if (looks_++ < kLooksWithoutIndex) {
    ElementReader reader(view_.elements);
    if (const std::optional<std::string_view> row = reader.find(name)) take({name, *row});
    return found;
  }
  if (index_.empty()) {
    index_.reserve(view_.count);
    ElementReader reader(view_.elements);
    for (ElementView element; reader.next(&element);) index_.push_back(element);
  }
  const auto at = std::lower_bound(
      index_.begin(), index_.end(), name,
      [](const ElementView& element, std::string_view wanted) { return element.name < wanted; });
  if (at != index_.end() && at->name == name) take(*at);
  return found;
}

bool CollectionReader::contains(std::string_view name) const {
  return spread() != nullptr ? spread_->contains(name) : find(name).has_value();
}

void CollectionReader::for_each(const Visitor& visit) const {
  if (spread() != nullptr) return spread_->for_each(visit);
  if (!RequestBudget::current().take_steps(view_.count / kRowElementsPerStep)) return;
  if (block_ != nullptr) block_->prefetch();  // Tick::get() leaves that out for an indexed row
  ElementReader reader(view_.elements);
  for (ElementView element; reader.next(&element);) {
    const RowView row = element.row();
    if (is_alive(row)) visit(element.name, row);
  }
}

void CollectionReader::list_names(const Visitor& visit) const {
  spread() != nullptr ? spread_->list_names(visit) : for_each(visit);
}

void CollectionReader::for_each_name(const std::function<bool(std::string_view)>& visit) const {
  if (spread() != nullptr) return spread_->for_each_name(visit);
  if (!RequestBudget::current().take_steps(view_.count / kRowElementsPerStep)) return;
  ElementReader reader(view_.elements);
  for (ElementView element; reader.next(&element);) {
    if (is_alive(element.row()) && !visit(element.name)) return;
  }
}

uint64_t CollectionReader::scan(uint64_t cursor, uint64_t count, const Visitor& visit) const {
  if (spread() != nullptr) return spread_->scan(cursor, count, visit);
  for_each(visit);
  return 0;
}

std::vector<NamedValue> CollectionReader::all() const {
  std::vector<NamedValue> elements;
  for_each([&](std::string_view name, const RowView& row) {
    if (take_element_copy(name.size() + row.payload.size())) elements.push_back(copy_of(name, row));
  });
  return elements;
}

std::vector<ElementView> CollectionReader::living_in_row() const {
  const bool are_all_alive = !view_.may_expire && view_.living == view_.count;
  std::vector<ElementView> living;
  living.reserve(view_.living);
  ElementReader reader(view_.elements);
  for (ElementView element; reader.next(&element);) {
    if (are_all_alive || is_alive(element.row())) living.push_back(element);
  }
  return living;
}

// Whether any() is the quicker way to so many elements.
bool CollectionReader::draws_singly(uint64_t count) const {
  if (count >= size() / kSparseSample) return false;
  return spread() != nullptr || (!view_.may_expire && view_.living == view_.count &&
                                 kept_index(block_, view_.elements, view_.count));
}

// Needs draws_singly(). nullopt: the command can't go on.
std::optional<NamedValue> CollectionReader::any(Random& random) const {
  if (spread() != nullptr) return spread_->any(random);
  const auto number = static_cast<uint32_t>(random.below(view_.count));
  const ElementView element = kept_index(block_, view_.elements, view_.count).at(number);
  return copy_of(element.name, element.row());
}

std::vector<NamedValue> CollectionReader::sample(uint64_t count, Random& random) const {
  std::vector<NamedValue> chosen;
  if (draws_singly(count)) {
    std::unordered_set<std::string> names;
    while (chosen.size() < count) {
      std::optional<NamedValue> one = any(random);
      if (!one || !take_element_copy((2 * one->name.size()) + one->value.size())) break;
      if (count == 1 || names.insert(one->name).second) chosen.push_back(*std::move(one));
    }
    return chosen;
  }
  if (spread() == nullptr) {
    std::vector<ElementView> living = living_in_row();
    keep_random(count, random, &living);
    chosen.reserve(living.size());
    for (const ElementView& element : living)
      chosen.push_back(copy_of(element.name, element.row()));
    return chosen;
  }
  chosen = all();
  keep_random(count, random, &chosen);
  return chosen;
}

void CollectionReader::draw(uint64_t count, Random& random,
                            const std::function<bool(const NamedValue&)>& take) const {
  if (draws_singly(count)) {
    for (; count > 0; --count) {
      const std::optional<NamedValue> one = any(random);
      if (!one || !RequestBudget::current().take_pass(one->value.size()) || !take(*one)) return;
    }
    return;
  }
  const std::vector<NamedValue> elements = all();
  while (count > 0 && !elements.empty() && take(elements[random.below(elements.size())])) --count;
}

}  // namespace syntropy
