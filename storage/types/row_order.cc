#include "storage/types/row_order.h"

#include <algorithm>
#include <array>
#include <cassert>
#include <utility>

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

// The members at one end of a sorted set, found in one pass.
class EndMembers {
 public:
  static constexpr size_t kMax = 32;

  /// The set has at least `count` living members, and `count` is 1 to kMax.
  EndMembers(std::string_view elements, size_t count, bool highest) : elements_(elements) {
    // With all bits flipped, the highest members sort first.
    const uint64_t flip = highest ? UINT64_MAX : 0;
    size_t size = 0;
    ElementReader reader(elements);
    reader.prefetch();
    const char* at = elements.data();
    for (ElementView member; reader.next(&member); at = reader.rest().data()) {
      if (member.is_tombstone()) continue;
      const Key key{score_number(member) ^ flip,
                    static_cast<uint64_t>(at - elements.data()) ^ flip};
      if (size == count && !(key < keys_[size - 1])) continue;
      size_t i = size == count ? size - 1 : size++;
      for (; i > 0 && key < keys_[i - 1]; --i) keys_[i] = keys_[i - 1];
      keys_[i] = key;
    }
    for (size_t i = 0; i < size; ++i) keys_[i].second ^= flip;
  }

  /// `distance` from that end; 0 is the lowest or the highest member.
  ElementView at(size_t distance) const {
    ElementView member;
    ElementReader(elements_.substr(keys_[distance].second)).next(&member);
    return member;
  }

 private:
  using Key = std::pair<uint64_t, uint64_t>;  // score, and offset in the row: names ascend with it

  std::string_view elements_;
  std::array<Key, kMax> keys_;
};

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
  const uint64_t from_end = std::min(to, size_ - from);
  if (has_scores_ && !is_sorted_ && from_end <= EndMembers::kMax) {
    const bool highest = from_end != to;
    const EndMembers members(elements_, from_end, highest);
    for (uint64_t i = 0; i < to - from; ++i) {
      const uint64_t rank = backwards ? to - 1 - i : from + i;
      const ElementView member = members.at(highest ? size_ - 1 - rank : rank);
      if (!visit(member.name, ordered_payload(member.value))) return;
    }
    return;
  }
  put_in_order();
  for (uint64_t i = 0; i < to - from; ++i) {
    const ElementView element = entries_[backwards ? to - 1 - i : from + i].element;
    if (!visit(element.name, ordered_payload(element.value))) return;
  }
}

void RowOrder::put_in_order() const {
  if (std::exchange(is_sorted_, true)) return;
  entries_.reserve(size_);
  ElementReader reader(elements_);
  reader.prefetch();
  for (ElementView element; reader.next(&element);) {
    if (!element.is_tombstone()) {
      entries_.push_back({has_scores_ ? score_number(element) : 0, element});
    }
  }
  if (has_scores_) std::sort(entries_.begin(), entries_.end());
}

}  // namespace syntropy
