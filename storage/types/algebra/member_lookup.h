// MemberLookup: looks up many names in one set or sorted set, for an intersection or a difference.
//
// In a spread value, each lookup reads a part. Listing all members reads one page of the directory, or
// one node of the order index, for a dozen of them or more. So it lists the members into a table as
// soon as the lookups, made or certain to come, cost as much as that. A command that stops early pays at
// most about twice what its lookups cost.
//
// Reads that fail are handled as in CollectionReader.
//
// Thread safety: as the tick.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "storage/types/algebra/name_table.h"
#include "storage/types/collection_reader.h"

namespace syntropy {

class MemberLookup {
 public:
  /// The memory for all tables of one command. A value that doesn't fit is read part by part.
  static constexpr uint64_t kBudgetBytes = uint64_t{64} << 20;

  /// `certain`: at least so many lookups will come. `budget_bytes`: what is left of kBudgetBytes. It
  /// and `members` must outlive this.
  MemberLookup(const CollectionReader& members, uint64_t certain, uint64_t& budget_bytes)
      : members_(members), certain_(certain), budget_bytes_(budget_bytes) {}

  /// 1 for a member of a set. nullopt: it is no member.
  std::optional<double> score_of(std::string_view name);

 private:
  enum class Way : uint8_t {
    kParts,      // until the lookups are many
    kTable,      // for good
    kOnlyParts,  // for good: the value is one row, or its table doesn't fit
  };

  void choose_way();

  const CollectionReader& members_;
  const uint64_t certain_;
  uint64_t& budget_bytes_;
  Way way_ = Way::kParts;
  uint64_t lookups_ = 0;
  NameTable names_;
  std::vector<double> scores_;  // by the number of the name; empty for a set
};

}  // namespace syntropy
