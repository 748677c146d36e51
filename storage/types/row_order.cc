#include "storage/types/row_order.h"

#include <algorithm>
#include <array>
#include <cassert>
#include <utility>

#include "storage/base/compare_short.h"
#include "storage/keyspace/memo/row_memo.h"
#include "storage/keyspace/memo/score_ranks.h"
#include "storage/row/ordered_element.h"

namespace syntropy {
namespace {

// The members at one end of a sorted set, found in one pass.
class EndMembers {
 public:
  static constexpr size_t kMax = 32;

  /// The set has at least `count` living members, and `count` is 1 to kMax.
  EndMembers(std::string_view elements, size_t count, bool highest) : elements_(elements) {
    if (highest) {
      collect<true>(count);
    } else {
      collect<false>(count);
    }
  }

  /// `distance` from that end; 0 is the lowest or the highest member.
  ElementView at(size_t distance) const {
    ElementView member;
    ElementReader(elements_.substr(kept_[distance].offset)).next(&member);
    return member;
  }

 private:
  struct Kept {
    uint64_t score;
    size_t offset;  // in the row
  };

  template <bool kHighest>
  [[gnu::noinline]] void collect(size_t count) {
    // Names ascend through the row. So of two members with one score, the later one is the higher.
    const auto is_nearer = [](uint64_t later, uint64_t earlier) {
      return kHighest ? later >= earlier : later < earlier;
    };
    Kept* const first = kept_.data();
    Kept* const last = first + count - 1;
    Kept* free = first;
    uint64_t bound = kHighest ? 0 : UINT64_MAX;  // no score is encoded as one of these
    ElementReader reader(elements_);
    reader.prefetch();
    const char* at = elements_.data();
    for (ElementView member; reader.next(&member); at = reader.rest().data()) {
      if (member.is_tombstone()) continue;
      const uint64_t score = score_number(member);
      if (!is_nearer(score, bound)) continue;
      Kept* place = free > last ? last : free++;
      for (; place != first && is_nearer(score, place[-1].score); --place) *place = place[-1];
      *place = {score, static_cast<size_t>(at - elements_.data())};
      if (free > last) bound = last->score;
    }
  }

  std::string_view elements_;
  std::array<Kept, kMax> kept_;
};

}  // namespace

std::optional<std::string_view> RowOrder::find(std::string_view name) const {
  std::optional<std::string_view> row;
  if (const ElementIndex index = kept_index(block_, elements_, count_)) {
    if (const std::optional<uint32_t> number = index.find(name)) row = index.at(*number).value;
  } else {
    ElementReader reader(elements_);
    reader.prefetch();
    row = reader.find(name);
  }
  if (!row || ElementView{name, *row}.is_tombstone()) return std::nullopt;
  return ordered_payload(*row);
}

uint64_t RowOrder::rank(std::string_view key) const {
  const uint64_t score = has_scores_ ? load_be<uint64_t>(key.data()) : 0;
  const std::string_view name = key.substr(has_scores_ ? kScoreBytes : 0);
  if (const std::optional<ScoreRanks> ranks = kept_ranks()) return ranks->rank(score, name);
  if (const ElementIndex index = has_scores_ ? ElementIndex() : index_by_rank())
    return index.place_of_new(name);
  uint64_t below = 0;
  ElementReader reader(elements_);
  if (!has_scores_) {
    for (ElementView element; reader.next(&element) && compare_short(element.name, name) < 0;)
      below += element.is_tombstone() ? 0 : 1;
    return below;
  }
  reader.prefetch();
  for (ElementView element; reader.next(&element);) {
    if (element.is_tombstone()) continue;
    const uint64_t its_score = score_number(element);
    below += its_score < score;
    if (its_score == score) below += compare_short(element.name, name) < 0;
  }
  return below;
}

void RowOrder::walk(uint64_t from, uint64_t to, bool backwards, const Visitor& visit) const {
  if (from >= to) return;
  assert(to <= size_);
  if (!has_scores_ && (!backwards || from + 1 == to)) return walk_list(from, to, visit);
  const auto visit_each = [&](const auto& element_at) {
    for (uint64_t i = 0; i < to - from; ++i) {
      const ElementView element = element_at(backwards ? to - 1 - i : from + i);
      if (!visit(element.name, ordered_payload(element.value))) return;
    }
  };
  if (const std::optional<ScoreRanks> ranks = kept_ranks()) {
    ranks->prefetch(from, to);
    return visit_each([&](uint64_t rank) { return ranks->at(rank); });
  }
  if (const ElementIndex index = has_scores_ ? ElementIndex() : index_by_rank())
    return visit_each([&](uint64_t rank) { return index.at(static_cast<uint32_t>(rank)); });
  const uint64_t from_end = std::min(to, size_ - from);
  if (has_scores_ && !is_sorted_ && from_end <= EndMembers::kMax) {
    const bool highest = from_end != to;
    const EndMembers members(elements_, from_end, highest);
    return visit_each([&](uint64_t rank) { return members.at(highest ? size_ - 1 - rank : rank); });
  }
  put_in_order();
  visit_each([&](uint64_t rank) { return entries_[rank].element; });
}

// In a list without tombstones, an element's number is its rank.
ElementIndex RowOrder::index_by_rank() const {
  return size_ == count_ ? kept_index(block_, elements_, count_) : ElementIndex();
}

void RowOrder::walk_list(uint64_t from, uint64_t to, const Visitor& visit) const {
  const ElementIndex index = from != 0 ? index_by_rank() : ElementIndex();
  if (!index && to > 1 && block_ != nullptr) block_->prefetch();
  uint64_t rank = index ? from : 0;
  ElementReader reader(elements_.substr(index ? index.offset(static_cast<uint32_t>(from)) : 0));
  for (ElementView element; rank < to && reader.next(&element);) {
    if (element.is_tombstone() || rank++ < from) continue;
    if (!visit(element.name, ordered_payload(element.value))) return;
  }
}

std::optional<ScoreRanks> RowOrder::kept_ranks() const {
  return has_scores_ ? ScoreRanks::kept(block_, elements_, count_) : std::nullopt;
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
