// CoveredRows: the rows of a store that its trees cover, by position, as a reconcile session wants
// to see them (merkle/reconcile_store.h).
//
// Rows of one position lie in the store by database; they are shown together.
//
// Thread safety: one thread at a time.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "merkle/reconcile_store.h"
#include "storage/engine/engine.h"
#include "storage/keyspace/commit/row_changes.h"

namespace syntropy {

class CoveredRows {
 public:
  /// `databases`: physical numbers that may have rows, ascending (RowTrees::databases()).
  /// `snapshot` null: the rows at the time of the first call, and again after rest(). All outlive
  /// this.
  CoveredRows(Engine& engine, const EngineSnapshot* snapshot, RowCoverage coverage,
              std::vector<uint16_t> databases)
      : engine_(engine),
        snapshot_(snapshot),
        coverage_(std::move(coverage)),
        databases_(std::move(databases)) {}

  /// As ReconcileStore::visit(). A row that can't be read isn't there; `verify` names it.
  Status visit(uint64_t first, uint64_t end, const ReconcileStore::Visitor& visitor) const;

  /// For the calls to come, which show the rows as they are by then.
  void set_coverage(RowCoverage coverage) {
    coverage_ = std::move(coverage);
    rest();
  }
  /// Lets go of what visit() keeps from call to call. It holds files on the disk that the engine
  /// would remove, so it shouldn't be kept while nothing is asked.
  void rest() const { runs_.clear(); }

  /// Rows shown since the last call.
  uint64_t take_rows_read() const { return std::exchange(rows_read_, 0); }
  uint64_t rows_read() const { return rows_read_; }

 private:
  struct Run {
    std::unique_ptr<EngineIterator> rows;  // over all
    std::string upper;
    std::optional<RowMark> mark;  // of the row that it stands at; nullopt: it has ended
  };

  void seek(Run& run, uint16_t db, uint64_t first, uint64_t end) const;
  void find_covered(Run& run) const;
  Status visit_slot(uint64_t first, uint64_t end, const ReconcileStore::Visitor& visitor,
                    bool* stop) const;

  Engine& engine_;
  const EngineSnapshot* const snapshot_;
  RowCoverage coverage_;
  const std::vector<uint16_t> databases_;
  mutable std::vector<Run> runs_;
  mutable uint64_t rows_read_ = 0;
};

/// As ReconcileStore::mark().
Result<RowMark> mark_of_row(std::string_view row_key, std::string_view row_value);

}  // namespace syntropy
