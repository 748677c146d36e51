#include "storage/keyspace/memo/score_ranks.h"

#include <algorithm>
#include <boost/container/static_vector.hpp>
#include <cassert>
#include <numeric>
#include <utility>

#include "storage/base/compare_short.h"
#include "storage/base/sectioned_search.h"
#include "storage/keyspace/memo/row_memo.h"
#include "storage/row/ordered_element.h"

namespace syntropy {
namespace {

// Names ascend through the row, so the numbers decide between members of one score.
using ScoreAndNumber = std::pair<uint64_t, uint16_t>;

// `room` has kBytesPerMember for each element.
std::string_view write_ranks(std::string_view elements, char* room) {
  boost::container::static_vector<ScoreAndNumber, ElementIndex::kMaxElements> members;
  ElementReader reader(elements);
  reader.prefetch();
  uint16_t number = 0;
  for (ElementView member; reader.next(&member); ++number) {
    if (!member.is_tombstone()) members.emplace_back(score_number(member), number);
  }
  std::sort(members.begin(), members.end());
  char* end = room;
  for (const ScoreAndNumber& member : members) {
    store_le<uint16_t>(end, member.second);
    end += ScoreRanks::kBytesPerMember;
  }
  return {room, end};
}

// What the splices of an edit do to the numbers of a row's elements.
struct Renumbering {
  static constexpr uint16_t kDropped = UINT16_MAX;
  struct Added {
    ScoreAndNumber order;
    std::string_view name;
  };

  // False if the edit adds too many members.
  bool read(const ElementIndex& index, Splices splices) {
    uint32_t next_old = 0;
    uint16_t next_new = 0;
    bool fits = true;
    const auto keep = [&](uint32_t first, uint32_t end, size_t /*shift*/) {
      std::fill(new_number.data() + next_old, new_number.data() + first, kDropped);
      std::iota(new_number.data() + first, new_number.data() + end, next_new);
      next_new = static_cast<uint16_t>(next_new + end - first);
      next_old = end;
    };
    const auto add = [&](std::string_view elements, size_t /*begin*/) {
      ElementReader reader(elements);
      for (ElementView member; fits && reader.next(&member); ++next_new) {
        if (member.is_tombstone()) continue;
        fits = added.size() < ScoreRanks::kMaxAddedMembers;
        if (fits) added.push_back({{score_number(member), next_new}, member.name});
      }
    };
    index.walk_edit(splices, keep, add);
    std::ranges::sort(added, {}, &Added::order);
    return fits;
  }

  // Writes the new numbers of old `ranks` to `out`, which has room for one more. Returns their end.
  char* renumber(std::string_view ranks, char* out) const {
    for (size_t at = 0; at < ranks.size(); at += ScoreRanks::kBytesPerMember) {
      const uint16_t number = new_number[load_le<uint16_t>(ranks.data() + at)];
      store_le<uint16_t>(out, number);
      out += number == kDropped ? 0 : ScoreRanks::kBytesPerMember;
    }
    return out;
  }

  std::array<uint16_t, ElementIndex::kMaxElements> new_number;                 // by the old one
  boost::container::static_vector<Added, ScoreRanks::kMaxAddedMembers> added;  // the lowest first
};

}  // namespace

std::optional<ScoreRanks> ScoreRanks::kept(const RowBlock* block, std::string_view elements,
                                           uint32_t count) {
  const size_t index_bytes = ElementIndex::bytes_for(count);
  if (block == nullptr || block->memo_room() < index_bytes + count * kBytesPerMember)
    return std::nullopt;
  const bool has_ranks = block->memo().size() > index_bytes;
  if (!has_ranks && count <= kMaxScannedElements && block->count_scan() <= kScansBeforeSorting)
    return std::nullopt;
  const ElementIndex index = kept_index(block, elements, count);
  if (!index) return std::nullopt;
  if (!has_ranks) {
    std::array<char, ElementIndex::kMaxElements * kBytesPerMember> room;
    block->extend_memo(index_bytes, write_ranks(elements, room.data()));
  }
  return in_memo(*block, index);  // none while another thread is adding them
}

std::optional<ScoreRanks> ScoreRanks::in_memo(const RowBlock& block, const ElementIndex& index) {
  const std::string_view numbers = block.memo().substr(ElementIndex::bytes_for(index.count()));
  if (numbers.empty()) return std::nullopt;
  return ScoreRanks(index, numbers);
}

void ScoreRanks::prefetch(uint64_t from, uint64_t to) const {
  for (; from < to; ++from) index_.prefetch(number_at(from));
}

uint64_t ScoreRanks::rank(uint64_t score, std::string_view name) const {
  const std::optional<uint32_t> number = index_.find(name);
  if (!number) return search(score, name);
  const ElementView member = index_.at(*number);
  if (member.is_tombstone() || score_number(member) != score) return search(score, name);
  // The lower byte of a number comes first.
  size_t at = numbers_.find(static_cast<char>(*number));
  while (at % kBytesPerMember != 0 || number_at(at / kBytesPerMember) != *number) {
    assert(at != std::string_view::npos);
    at = numbers_.find(static_cast<char>(*number), at + 1);
  }
  return at / kBytesPerMember;
}

uint64_t ScoreRanks::search(uint64_t score, std::string_view name) const {
  const auto is_below = [&](uint32_t rank) {
    const ElementView member = at(rank);
    const uint64_t its_score = score_number(member);
    return its_score != score ? its_score < score : compare_short(member.name, name) < 0;
  };
  return sectioned_search<4>(
      static_cast<uint32_t>(size()), [&](uint32_t rank) { index_.prefetch(number_at(rank)); },
      is_below);
}

std::string_view ScoreRanks::memo_after(Splices splices, std::string_view new_index,
                                        MemoBuffer* out) const {
  Renumbering renumbering;
  if (!renumbering.read(index_, splices)) return new_index;
  char* end = out->data() + new_index.copy(out->data(), new_index.size());
  size_t done = 0;  // bytes of the old ranks
  for (const Renumbering::Added& member : renumbering.added) {
    const size_t below = search(member.order.first, member.name) * kBytesPerMember;
    end = renumbering.renumber(numbers_.substr(done, below - done), end);
    done = below;
    store_le<uint16_t>(end, member.order.second);
    end += kBytesPerMember;
  }
  end = renumbering.renumber(numbers_.substr(done), end);
  assert(end < out->data() + out->size());
  return {out->data(), end};
}

}  // namespace syntropy
