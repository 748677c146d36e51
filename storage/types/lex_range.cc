#include "storage/types/lex_range.h"

#include <algorithm>
#include <string>
#include <vector>

namespace syntropy {
namespace {

// Empty if the read fails.
NamedValue member_at(const SortedSet& set, uint64_t rank) {
  std::vector<NamedValue> found = set.copy({rank, rank + 1});
  return found.empty() ? NamedValue() : std::move(found.front());
}

uint64_t rank_of_cut(const SortedSet& set, const LexCut& cut, bool has_one_score) {
  if (cut.kind == LexCut::Kind::kFirst) return 0;
  if (cut.kind == LexCut::Kind::kLast) return set.size();
  if (has_one_score) return set.count_below(cut.text, cut.kind == LexCut::Kind::kBehind);
  RankRange open = set.all();
  while (open.size() != 0) {
    const uint64_t middle = open.from + open.size() / 2;
    if (cut.is_above(member_at(set, middle).name)) {
      open.from = middle + 1;
    } else {
      open.to = middle;
    }
  }
  return open.from;
}

RankRange scan_for_run(const SortedSet& set, const LexRange& range, bool backwards) {
  uint64_t skipped = 0;
  uint64_t taken = 0;
  set.walk(set.all(), backwards, [&](std::string_view member, std::string_view) {
    const bool is_low = range.min.is_above(member);
    const bool is_high = !range.max.is_above(member);
    if (taken == 0 && (backwards ? is_high : is_low)) {
      ++skipped;
      return true;
    }
    if (backwards ? is_low : is_high) return false;
    ++taken;
    return true;
  });
  return set.all().part(skipped, taken, backwards);
}

}  // namespace

std::optional<LexCut> LexCut::parse(std::string_view bound, bool is_upper) {
  if (bound == "-") return LexCut{Kind::kFirst, {}};
  if (bound == "+") return LexCut{Kind::kLast, {}};
  const bool is_open = bound.starts_with('(');
  if (!is_open && !bound.starts_with('[')) return std::nullopt;
  return LexCut{is_open != is_upper ? Kind::kBehind : Kind::kBefore, bound.substr(1)};
}

bool LexCut::is_above(std::string_view member) const {
  switch (kind) {
    case Kind::kFirst:
      return false;
    case Kind::kBefore:
      return member < text;
    case Kind::kBehind:
      return member <= text;
    case Kind::kLast:
      break;
  }
  return true;
}

RankRange lex_ranks(const SortedSet& set, const LexRange& range, bool backwards) {
  if (set.size() == 0) return {};
  const NamedValue first = member_at(set, 0);
  const NamedValue last = member_at(set, set.size() - 1);
  if (range.min.is_above(last.name) || !range.max.is_above(first.name)) return {};
  const bool has_one_score = first.value == last.value;
  if (!has_one_score && set.size() <= kMaxScannedMembers) {
    return scan_for_run(set, range, backwards);
  }
  return {rank_of_cut(set, range.min, has_one_score), rank_of_cut(set, range.max, has_one_score)};
}

}  // namespace syntropy
