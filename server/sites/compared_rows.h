// The two sides of a comparison between sites (merkle/reconciler.h). The receiver asks, and only pulls.
//
// Between core sites, a side is the store's own tree, frozen. The rows of an edge's prefixes are no range
// of that tree, and neither are some of its databases. Then a side builds a tree of its own, from a
// snapshot of the link's slots.
//
// Thread safety: one thread at a time, which may wait for the disk.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "merkle/reconciler.h"
#include "server/cluster/trees/covered_rows.h"
#include "server/cluster/trees/row_trees.h"
#include "server/sites/site_store.h"

namespace syntropy {

/// The rows that pass a filter, as of one moment.
class ComparedRows final : public ReconcileStore {
 public:
  /// `at_that_moment` is called while nothing is committed. kUnavailable: the trees are being built.
  static Result<std::unique_ptr<ComparedRows>> freeze(RowTrees& trees, const RowFilter& filter,
                                                      const std::function<void()>& at_that_moment);
  /// Builds the tree, if that is needed. Call it before the first of the functions below.
  Status prepare();
  /// From now on merge() collects rows there. Before, it refuses them.
  void collect_into(std::vector<SiteRow>* rows) { pulled_ = rows; }
  using RowTest = bool (*)(std::string_view row_key, std::string_view row_value);
  /// From now on visit() applies the test to each row that it shows.
  void watch_for(RowTest test) { watched_ = test; }
  bool has_met_watched_row() const { return has_met_watched_row_; }
  /// As CoveredRows::rest().
  void rest() const { rows_.rest(); }

  const Tree& tree() const override { return *frozen_.tree; }
  Status visit(uint64_t first, uint64_t end, const Visitor& visitor) const override;
  Result<RowMark> mark(std::string_view key, std::string_view value) const override {
    return mark_of_row(key, value);
  }
  Status merge(std::span<const ReconcileRow> rows) override;

 private:
  ComparedRows(Engine& engine, RowTrees::Frozen frozen, RowFilter filter, bool is_prepared);

  RowTrees::Frozen frozen_;
  bool is_prepared_;  // otherwise the tree has rows that the filter leaves out
  const RowFilter filter_;
  const CoveredRows rows_;
  std::vector<SiteRow>* pulled_ = nullptr;
  RowTest watched_ = nullptr;  // null: no row is watched for
  mutable bool has_met_watched_row_ = false;
};

/// The side that asks. What it pulls is merged in one commit if it is little, so that transactions stay whole.
class RowPull final : private DifferenceListener {
 public:
  struct Options {
    size_t whole_bytes = size_t{4} << 20;    // up to here, all rows are one commit
    size_t commit_bytes = size_t{64} << 10;  // of a commit beyond that
  };
  struct Step {
    std::vector<std::string> requests;
    bool is_done = false;
    SiteMergeCounts counts;  // of this step
  };

  /// `store` outlives this. `merging` has no rows to remove.
  RowPull(SiteStore& store, LinkTerms terms, LinkStart start, const SiteStore::Merging& merging,
          const Options& options, std::unique_ptr<ComparedRows> rows);

  /// Takes the replies to the oldest requests; none at first. Errors end the comparison.
  Result<Step> step(const std::vector<std::string>& replies);

 private:
  void on_difference(DifferenceKind kind, std::string_view row_key) override;
  void on_begin_anew() override {}
  Status store_pulled(bool is_done, SiteMergeCounts* counts);

  SiteStore& store_;
  const LinkTerms terms_;
  const LinkStart start_;
  const SiteStore::Merging merging_;
  const Options options_;
  const SlotRanges unloaded_;
  const std::unique_ptr<ComparedRows> rows_;
  std::optional<Reconciler> reconciler_;
  std::vector<SiteRow> pulled_;  // and not yet merged
  std::vector<std::string>
      purged_;            // rows that the peer lacks, and has purged if they are old enough
  bool is_whole_ = true;  // nothing is merged yet
};

}  // namespace syntropy
