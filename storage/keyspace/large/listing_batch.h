// ListingBatch: gathers the names that come into a spread hash, set or sorted set, or that go, and brings
// them to the directory and the order index together.
//
// One by one, each name rewrites a page and a leaf, wherever they lie. A batch writes each leaf once, in
// their order. If it has more names than the directory has pages, it writes each page once, too.
//
// Thread safety: as the tick. Reads that fail are reported to the TickRows.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "storage/keyspace/large/order_index.h"
#include "storage/keyspace/large/part_directory.h"
#include "storage/row/score.h"

namespace syntropy {

class ListingBatch {
 public:
  /// Fewer changes are quicker one by one.
  static constexpr size_t kMinChanges = 128;

  /// All arguments must outlive this. `kind` is no list or stream.
  ListingBatch(RowKind kind, PartSummary& summary, PartDirectory& directory, OrderIndex& order)
      : score_bytes_(has_scores(kind) ? kScoreBytes : 0),
        summary_(summary),
        directory_(directory),
        order_(order) {}

  // `listed` of the summary changes at once. The directory and the order index must not be used until
  // apply(). `part` is the checked row of the name.
  void add(std::string_view name, const RowView& part) { gather(name, part, /*removes=*/false); }
  void remove(std::string_view name, const RowView& part) { gather(name, part, /*removes=*/true); }
  void apply();

 private:
  void gather(std::string_view name, const RowView& part, bool removes);
  std::string_view key(size_t i) const;
  void apply_to_directory();
  void apply_to_order();

  const size_t score_bytes_;
  PartSummary& summary_;
  PartDirectory& directory_;
  OrderIndex& order_;
  bool removes_ = false;      // else all are added
  std::string keys_;          // one after the other: the score, if there is one, and the name
  std::vector<size_t> ends_;  // of each in keys_
};

}  // namespace syntropy
