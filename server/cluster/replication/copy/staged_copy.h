// A staged copy: a replica collects all that differs in memory, and stores it in one commit.
//
// A copy *in place* stores rows as they come, so the replica owes rows and can't be elected until the end.
// After a restart of the primary, all replicas may copy at once. If the primary were lost then, no member
// could lead. A staged copy leaves the replica with its own log or with its primary's, at every moment.
//
//   1. The replica compares, and collects the primary's spools and rows. It takes none of the log.
//   2. One commit stores them, removes the rows that the primary lacks, and moves the log.
//
// The replica with all committed writes differs from its primary only in uncommitted ones, which are few.
// The copy gives up if more than StagedCopyPlan::max_bytes differ, or if only one side has a flush.
// The replica then copies in place.
//
// Invariant: no row, spool or position changes before the last step.
//
// Thread safety: one thread at a time, which may wait for the disk.
#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "server/cluster/replication/row_sessions.h"
#include "server/cluster/trees/row_trees.h"
#include "storage/keyspace/keyspace.h"
#include "storage/merge/log_applier.h"

namespace syntropy {

class StagedCopyQuestions final : public RowQuestions {
 public:
  /// The keyspace, its trees and its applier are the replica's, and outlive this. It owes no rows.
  StagedCopyQuestions(Keyspace& keyspace, RowTrees& trees, LogApplier& applier,
                      StagedCopyPlan plan);

  Result<RowStep> begin(const StoreMarks& theirs, const LogPoint& source) override;
  Result<RowStep> go_on(const std::vector<std::string>& replies, const LogPoint& source) override;
  Status note_log(std::string_view /*records*/) override { return {}; }  // no log comes meanwhile

 private:
  Result<RowStep> after_step(Result<RowStep> step);
  Status commit();

  Keyspace& keyspace_;
  LogApplier& applier_;
  const StagedCopyPlan plan_;
  StoreMarks theirs_;
  std::string staged_;                        // whole log records
  std::unique_ptr<RowQuestions> collecting_;  // appends to `staged_`
};

}  // namespace syntropy
