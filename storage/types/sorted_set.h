// SortedSet: what the commands on sorted sets do. Members are ordered by score, then by their bytes.
//
// Thread safety: as the tick.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "storage/row/score.h"
#include "storage/types/ordered_value.h"

namespace syntropy {

struct ScoredMember {
  double score = 0;  // not NaN
  std::string_view member;
};

/// ZADD's options.
struct AddRules {
  bool only_new = false;      // NX
  bool only_present = false;  // XX
  bool only_higher = false;   // GT
  bool only_lower = false;    // LT
  bool increments = false;    // INCR
};

struct Added {
  uint64_t members = 0;  // that are new
  uint64_t rescored = 0;
  /// Of the last member that the rules let through. NaN: the sum is no number, and nothing was changed.
  std::optional<double> score;
};

class SortedSet : public OrderedValue {
 public:
  SortedSet(Tick& tick, uint16_t db, std::string_view key)
      : OrderedValue(tick, db, key, RowKind::kSortedSet) {}

  std::optional<double> score_of(std::string_view member) const;
  std::optional<uint64_t> rank_of(std::string_view member) const;
  /// How many members have a lower score; `or_equal`: or that one.
  uint64_t count_below(double score, bool or_equal) const;
  /// The same by their bytes, where all have one score.
  uint64_t count_below(std::string_view member, bool or_equal) const;

  /// Adds them one after the other.
  Added add(std::span<const ScoredMember> members, const AddRules& rules);
};

}  // namespace syntropy
