#include "storage/keyspace/memo/score_ranks.h"

#include <algorithm>
#include <boost/container/static_vector.hpp>
#include <utility>

#include "storage/base/compare_short.h"
#include "storage/keyspace/memo/row_memo.h"
#include "storage/row/ordered_element.h"

namespace syntropy {
namespace {

constexpr uint32_t kMaxRankedElements = UINT8_MAX + 1;
using RankNumbers = boost::container::static_vector<char, kMaxRankedElements>;

// Names ascend through the row, so the numbers decide between members of one score.
RankNumbers numbers_by_score(std::string_view elements) {
  boost::container::static_vector<std::pair<uint64_t, uint32_t>, kMaxRankedElements> members;
  ElementReader reader(elements);
  reader.prefetch();
  uint32_t number = 0;
  for (ElementView member; reader.next(&member); ++number) {
    if (!member.is_tombstone()) members.emplace_back(score_number(member), number);
  }
  std::sort(members.begin(), members.end());
  RankNumbers numbers;
  for (const auto& member : members) numbers.push_back(static_cast<char>(member.second));
  return numbers;
}

}  // namespace

std::optional<ScoreRanks> ScoreRanks::kept(const RowBlock* block, std::string_view elements,
                                           uint32_t count) {
  const size_t index_bytes = count * ElementIndex::kBytesPerElement;
  if (block == nullptr || count > kMaxRankedElements || block->memo_room() < index_bytes + count)
    return std::nullopt;
  const auto has_ranks = [&] { return block->memo().size() > index_bytes; };
  if (!has_ranks() && block->count_scan() <= kScansBeforeSorting) return std::nullopt;
  const ElementIndex index = kept_index(block, elements, count);
  if (!index) return std::nullopt;
  if (!has_ranks()) {
    const RankNumbers numbers = numbers_by_score(elements);
    block->extend_memo(index_bytes, {numbers.data(), numbers.size()});
  }
  if (!has_ranks()) return std::nullopt;  // another thread is adding them
  return ScoreRanks(index, block->memo().substr(index_bytes));
}

void ScoreRanks::prefetch(uint64_t from, uint64_t to) const {
  for (; from < to; ++from) index_.prefetch(number_at(from));
}

uint64_t ScoreRanks::rank(uint64_t score, std::string_view name) const {
  if (const std::optional<uint32_t> number = index_.find(name)) {
    const ElementView member = index_.at(*number);
    if (!member.is_tombstone() && score_number(member) == score)
      return numbers_.find(static_cast<char>(*number));
  }
  const auto is_below = [&](char number) {
    const ElementView member = index_.at(static_cast<uint8_t>(number));
    const uint64_t its_score = score_number(member);
    return its_score != score ? its_score < score : compare_short(member.name, name) < 0;
  };
  return static_cast<uint64_t>(std::ranges::partition_point(numbers_, is_below) - numbers_.begin());
}

}  // namespace syntropy
