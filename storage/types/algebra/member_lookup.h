// MemberLookup: looks up many names in one set or sorted set, for an intersection or a difference.
//
// In a spread sorted set, each lookup reads a part. In a spread set it reads a page of the directory,
// unless the last lookup has read that page. Sets that one node has made list their members in the
// same order, so the members of one set read each page of another set of like size about once.
//
// Listing all members reads one page of the directory, or one node of the order index, for a dozen of
// them or more. So it lists the members into a table as soon as the reads, made or to be expected, cost
// as much as that table. A command that stops early pays at most about twice what its lookups cost.
//
// Reads that fail are handled as in CollectionReader.
//
// Thread safety: as the tick.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "storage/keyspace/large/part_directory.h"
#include "storage/types/algebra/name_table.h"
#include "storage/types/collection_reader.h"

namespace syntropy {

class MemberLookup {
 public:
  /// The memory for all tables of one command. A value that doesn't fit gets none.
  static constexpr uint64_t kBudgetBytes = uint64_t{64} << 20;

  /// `certain`: at least so many lookups will come. `budget_bytes`: what is left of kBudgetBytes. It
  /// and `members` must outlive this.
  MemberLookup(const CollectionReader& members, uint64_t certain, uint64_t& budget_bytes)
      : members_(members), certain_(certain), budget_bytes_(budget_bytes) {}

  /// 1 for a member of a set. nullopt: it is no member.
  std::optional<double> score_of(std::string_view name);

 private:
  enum class Way : uint8_t {
    kReads,      // until they are many
    kTable,      // for good
    kOnlyReads,  // for good: the value is one row, or its table doesn't fit
  };

  uint64_t expected_reads() const;
  void choose_way();
  bool is_in_directory(const PartDirectory& directory, std::string_view name);

  const CollectionReader& members_;
  const uint64_t certain_;
  uint64_t& budget_bytes_;
  Way way_ = Way::kReads;
  uint64_t lookups_ = 0;
  uint64_t reads_ = 0;
  std::optional<uint64_t> page_number_;  // of `page_`
  PartDirectory::Page page_;
  NameTable names_;
  std::vector<double> scores_;  // by the number of the name; empty for a set
};

}  // namespace syntropy
