// RowCopy: one reconcile session (merkle/reconciler.h) that makes the rows of some slots those of the primary.
// It merges nothing: a row that differs is replaced, and a row that the primary lacks is erased.
//
// The session sees the target as it was when its pass began. Only a row that is replaced or erased is read.
//
// Thread safety: one thread at a time, which may wait for the disk.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "merkle/reconciler.h"
#include "server/cluster/snapshot/install_target.h"
#include "server/cluster/trees/covered_rows.h"

namespace syntropy {

class RowCopy final : private ReconcileStore, private DifferenceListener {
 public:
  /// `target` is known, has no change waiting, and must outlive this. `primary` is the primary's coverage.
  RowCopy(InstallTarget& target, RowCoverage primary, SlotRanges slots);

  std::vector<std::string> take_requests() { return reconciler_.take_requests(); }
  /// The caller lets the target write. kCorruption: the reply is ill-formed or false, or the session has ended
  /// without a proof. kInvalidArgument: a row is of a database that this node lacks. Other errors are the engine's.
  Status receive(std::string_view reply);
  bool is_done() const { return reconciler_.done(); }
  uint64_t received_rows() const { return reconciler_.summary().rows_pulled; }

 private:
  void freeze();
  Status remove_row(DifferenceKind kind, std::string_view row_key);
  Status add_row(const ReconcileRow& sent);

  const Tree& tree() const override { return *tree_; }
  Status visit(uint64_t first, uint64_t end, const Visitor& visitor) const override {
    return rows_->visit(first, end, visitor);
  }
  Result<RowMark> mark(std::string_view key, std::string_view value) const override {
    return mark_of_row(key, value);
  }
  Status merge(std::span<const ReconcileRow> rows) override;
  void on_difference(DifferenceKind kind, std::string_view row_key) override;
  void on_begin_anew() override;

  InstallTarget& target_;
  RowCoverage primary_;  // without its overrun, which only the primary's expiry index can interpret

  // As of the beginning of the pass.
  std::unique_ptr<const Tree> tree_;
  std::unique_ptr<EngineSnapshot> snapshot_;
  std::optional<CoveredRows> rows_;

  Status error_;  // of a call from the reconciler that can return none
  Reconciler reconciler_;
};

}  // namespace syntropy
