#include "storage/types/json/item_order.h"

#include <algorithm>

#include "storage/json/document_elements.h"
#include "storage/json/item_place.h"

namespace syntropy {
namespace {

// The first number from `low` on, before `high`, whose value is at least `target`; `high` if there is none. The
// values never fall. Most arrays change at their ends or evenly, so it tries the ends first, and then
// interpolates. Every third step halves the range, which bounds the worst case.
template <class Value>
uint64_t search_first(uint64_t low, uint64_t high, uint64_t target, const Value& value_of) {
  if (low >= high) return low;
  uint64_t low_value = value_of(low);
  if (low_value >= target) return low;
  uint64_t last = high - 1;
  uint64_t last_value = last == low ? low_value : value_of(last);
  if (last_value < target) return high;
  for (uint64_t step = 1; last - low > 1; ++step) {
    const double share = step % 3 == 0 ? 0.5
                                       : static_cast<double>(target - low_value) /
                                             static_cast<double>(last_value - low_value);
    const auto distance = static_cast<uint64_t>(share * static_cast<double>(last - low));
    const uint64_t guess = std::clamp(low + distance, low + 1, last - 1);
    const uint64_t value = value_of(guess);
    (value >= target ? last : low) = guess;
    (value >= target ? last_value : low_value) = value;
  }
  return last;
}

}  // namespace

ItemOrder::ItemOrder(ElementTable& table, std::string_view path, StoredText& text, RankRange items,
                     RankRange removals)
    : table_(table), path_(path), text_(text), text_size_(text.size()), items_(items) {
  if (removals.size() == 0) return;
  removals_ = table.ranks(removal_name(0), removal_name(text_size_), removals);
  if (removals_.size() <= text_size_) return;
  table.fail_as_damaged();
  removals_ = {};
}

std::string ItemOrder::removal_name(uint64_t text_index) const {
  return numbered_name(path_, ElementForm::kRemoval, text_.id(), static_cast<uint32_t>(text_index));
}

std::string_view ItemOrder::place_at(uint64_t rank) const {
  const std::string_view name = table_.name_at(rank);
  if (name.size() > path_.size() && is_place_size(name.size() - path_.size() - 1))
    return name.substr(path_.size() + 1);
  table_.fail_as_damaged();
  return front_place();
}

// `number` counts the kItem elements.
uint64_t ItemOrder::index_of_item(uint64_t number) const {
  if (text_size_ == removals_.size()) return number;
  const uint64_t before =
      count_text_items_before(place_at(items_.from + number), text_.id(), text_size_);
  if (before == text_size_) return number + before - removals_.size();
  return number + before - (table_.rank(removal_name(before), removals_) - removals_.from);
}

// From one index to the next, the count grows by one at most.
uint64_t ItemOrder::count_items_before(uint64_t index) const {
  uint64_t low = index - std::min(index, text_size_ - removals_.size());
  uint64_t high = std::min(index, items_.size());
  if (last_ && index >= last_->index) {
    low = std::max(low, last_->items);
    high = std::min(high, last_->items + (index - last_->index));
  } else if (last_) {
    low = std::max(low, last_->items - std::min(last_->items, last_->index - index));
    high = std::min(high, last_->items);
  }
  return search_first(low, high, index, [this](uint64_t number) { return index_of_item(number); });
}

// `shown_before`: the items of the text that the array has before the index.
uint64_t ItemOrder::count_removals_before(uint64_t index, uint64_t shown_before) const {
  const uint64_t low = last_ && index >= last_->index ? last_->removals : 0;
  const uint64_t high = last_ && index <= last_->index ? last_->removals : removals_.size();
  // The value is how many items of the text show before that removal.
  return search_first(low, high, shown_before + 1, [this](uint64_t number) {
    return number_in_name(table_.name_at(removals_.from + number)) - number;
  });
}

ItemOrder::Item ItemOrder::at(uint64_t index) {
  const uint64_t items = count_items_before(index);
  const uint64_t shown_before = index - std::min(index, items);
  last_ = {index, items, count_removals_before(index, shown_before)};
  if (items < items_.size() && index_of_item(items) == index)
    return {std::string(place_at(items_.from + items)), items_.from + items};
  return {text_place({text_.id(), static_cast<uint32_t>(shown_before + last_->removals)}), {}};
}

}  // namespace syntropy
