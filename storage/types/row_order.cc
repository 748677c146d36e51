#include "storage/types/row_order.h"

#include <algorithm>
#include <cassert>

#include "storage/base/compare_short.h"
#include "storage/row/score.h"

namespace syntropy {
namespace {

// The living elements of sorted sets and lists are strings that don't expire (is_element_of()).
std::string_view ordered_payload(std::string_view element_row) {
  element_row.remove_prefix(encoded_bytes(RowView{}));
  return element_row;
}

uint64_t score_number(const ElementView& member) {
  return load_be<uint64_t>(ordered_payload(member.value).data());
}

}  // namespace

std::optional<std::string_view> RowOrder::find(std::string_view name) const {
  ElementReader reader(elements_);
  reader.prefetch();
  const std::optional<std::string_view> row = reader.find(name);
  if (!row || ElementView{name, *row}.is_tombstone()) return std::nullopt;
  return ordered_payload(*row);
}

uint64_t RowOrder::rank(std::string_view key) const {
  const uint64_t score = has_scores_ ? load_be<uint64_t>(key.data()) : 0;
  const std::string_view name = key.substr(has_scores_ ? kScoreBytes : 0);
  uint64_t below = 0;
  ElementReader reader(elements_);
  for (ElementView element; reader.next(&element);) {
    if (element.is_tombstone()) continue;
    const uint64_t its_score = has_scores_ ? score_number(element) : 0;
    below += its_score < score;
    if (its_score == score) below += compare_short(element.name, name) < 0;
  }
  return below;
}

void RowOrder::walk(uint64_t from, uint64_t to, bool backwards, const Visitor& visit) const {
  if (from >= to) return;
  assert(to <= size_);
  if (!has_scores_ && (!backwards || from + 1 == to)) {
    ElementReader reader(elements_);
    uint64_t rank = 0;
    for (ElementView element; rank < to && reader.next(&element);) {
      if (element.is_tombstone() || rank++ < from) continue;
      if (!visit(element.name, ordered_payload(element.value))) return;
    }
    return;
  }
  put_in_order(from, to);
  for (uint64_t i = 0; i < to - from; ++i) {
    const ElementView element = entries_[backwards ? to - 1 - i : from + i].element;
    if (!visit(element.name, ordered_payload(element.value))) return;
  }
}

// Who walks a second time may walk often, so then all are sorted. Entries that were in their places
// stay there.
void RowOrder::put_in_order(uint64_t from, uint64_t to) const {
  if (is_sorted_) return;
  const bool is_first_walk = entries_.empty();
  if (is_first_walk) {
    entries_.reserve(size_);
    ElementReader reader(elements_);
    reader.prefetch();
    for (ElementView element; reader.next(&element);) {
      if (!element.is_tombstone())
        entries_.push_back({has_scores_ ? score_number(element) : 0, element});
    }
    is_sorted_ = !has_scores_;
    if (is_sorted_) return;
  }
  const uint64_t few = is_first_walk ? size_ / 4 : 0;
  if (to <= few) {
    std::partial_sort(entries_.begin(), entries_.begin() + static_cast<ptrdiff_t>(to),
                      entries_.end());
  } else if (size_ - from <= few) {
    std::partial_sort(entries_.rbegin(), entries_.rend() - static_cast<ptrdiff_t>(from),
                      entries_.rend(), [](const Entry& a, const Entry& b) { return b < a; });
  } else {
    std::sort(entries_.begin(), entries_.end());
    is_sorted_ = true;
  }
}

}  // namespace syntropy
