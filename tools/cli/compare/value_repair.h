// ValueRepair: compares two stores that keep trees, and repairs them, whether or not they have one
// history. It is what `syntropy compare` and `repair` do between nodes and directories.
//
//   1. A RowComparison names the keys whose rows differ. If they are too many to remember, the slots
//      are divided. Databases that SWAPDB has arranged differently are walked instead.
//   2. Both sides give a digest of each such key (storage/merge/value_image.h). Keys with equal
//      digests don't differ: one side has a copy that it had to store in other rows.
//   3. To repair, each value is read at one side and merged at the other, in one commit
//      (storage/merge/value_merger.h). Of a large value that both sides have, only the parts that
//      differ travel. The side that is read is never written to.
//
// So a repair may be stopped at any moment. Memory: that of a RowComparison, and a few MiB of values,
// or the largest string, or one page of a collection.
//
// Thread safety: one thread.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <span>
#include <vector>

#include "server/cluster/trees/value_exchange.h"
#include "tools/cli/compare/explain/row_explanation.h"
#include "tools/cli/compare/key_repair.h"
#include "tools/cli/compare/row_comparison.h"

namespace syntropy {

struct ValueRepairPlan {
  SlotRanges slots = SlotRanges::all();
  bool pull = false;                                  // A takes B's values
  bool push = false;                                  // B takes A's values
  uint64_t max_elements = ValueQuery().max_elements;  // of a collection, in one commit
  bool has_libraries = true;                          // false: they are left out
  /// How many more keys of each kind get an explanation, and how many elements that names.
  std::array<size_t, Difference::kKinds> explained_keys{};
  size_t explained_elements = 0;
  WrittenSides explained_sides = {};  // of the repair that an explanation tells of
  /// The sides that get a key which they lack. Such a side may have deleted that key.
  WrittenSides takes_absent_keys = {};

  bool mends() const { return pull || push; }
};

struct ValueOutcome {
  std::array<uint64_t, Difference::kKinds> counts{};  // of the keys that differed
  uint64_t equal_by_value = 0;                        // keys whose rows differ, and values don't
  RepairCounts repair;  // what has arrived, or is withheld; `left` stays 0
  /// The figures of all comparisons of rows together, without their differences.
  RowOutcome rows;

  uint64_t total() const;
};

class ValueRepair {
 public:
  using Found = std::function<void(const Difference&)>;

  /// Everything outlives the repair.
  ValueRepair(ReconcileSide& a, ReconcileSide& b, const RowComparisonOptions& options,
              RowComparisonHost& host);

  /// Tells `found` of each key that differs, and repairs it if the plan says so. The errors of the
  /// sides; what was repaired until then stays.
  Result<ValueOutcome> run(const ValueRepairPlan& plan, const Found& found);

 private:
  struct End {
    ReconcileSide& side;
    ValueClient values;
    std::string_view name;
    std::vector<uint16_t> physical = {};  // by database
  };
  /// A key that may differ.
  struct Suspect {
    ValueQuery query;
    ValueDigest a = {};
    ValueDigest b = {};
  };

  Status learn_databases();
  bool is_rearranged(uint32_t db) const;
  Status compare_slots(const SlotRanges& slots);
  Status take_rows(RowOutcome* rows);
  Status walk_database(uint16_t db, End& end);

  Status examine(std::vector<Suspect> suspects, bool skips_keys_of_a);
  Status ask_digests(End& end, ValueDigest Suspect::*digest, std::span<Suspect* const> suspects);
  bool withholds(const ValueDigest& a, const ValueDigest& b) const;
  Status report(const ValueQuery& key, Difference::Kind kind, std::string_view why,
                WrittenSides written);
  Status copy(End& from, End& to, std::vector<ValueQuery> queries);
  Result<ValueChange> copy_later_pages(End& from, End& to, ValueQuery query, ValueChange so_far);
  void count(const ValueImage& image, ValueChange change, const End& from, const End& to);
  void tell_progress();

  End a_;
  End b_;
  const RowComparisonOptions options_;
  RowComparisonHost& host_;
  // Of the current run.
  ValueRepairPlan plan_;
  Found found_;
  ValueOutcome outcome_;
};

}  // namespace syntropy
