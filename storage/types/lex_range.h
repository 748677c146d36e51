// The members of a sorted set between two strings, as BYLEX selects them.
//
// A set is ordered by score first. If its members ascend by their bytes too, the range is exact. If they
// don't, it is what Redis gives for a small set: the run of members that begins at the first one that
// reaches the near bound, and ends before the first one that passes the far bound. In a set of more than
// kMaxScannedMembers, both places are found by bisection.
//
// Thread safety: as the tick.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "storage/types/sorted_set.h"

namespace syntropy {

inline constexpr uint64_t kMaxScannedMembers = 128;

/// A place between strings.
struct LexCut {
  enum class Kind : uint8_t { kFirst, kBefore, kBehind, kLast };
  Kind kind = Kind::kFirst;
  std::string_view text;  // of kBefore and kBehind

  /// Of "-", "+", "[text" or "(text"; nullopt for anything else. Points into `bound`.
  static std::optional<LexCut> parse(std::string_view bound, bool is_upper);
  bool is_above(std::string_view member) const;
};

struct LexRange {
  LexCut min;
  LexCut max;

  bool contains(std::string_view member) const {
    return !min.is_above(member) && max.is_above(member);
  }
};

/// `backwards`: the near bound is `range.max`. O(log n) if all have one score, else O(log^2 n).
RankRange lex_ranks(const SortedSet& set, const LexRange& range, bool backwards);

}  // namespace syntropy
