#include "server/cluster/replication/row_steps.h"

#include "storage/log/log_record.h"

namespace syntropy {

Result<RowStep> step_of(Reconciler& reconciler) {
  RowStep step;
  if (!reconciler.done()) step.requests = reconciler.take_requests();
  if (!reconciler.status().ok()) return reconciler.status();
  step.done = reconciler.done();
  const ReconcileSummary& summary = reconciler.summary();
  step.differences = summary.differences();
  step.pulled = summary.rows_pulled;
  step.pushed = summary.rows_pushed;
  if (step.done && !summary.proven)
    return Status::corruption("rows that differ could not all be found");
  return step;
}

Result<std::string> flushes_of(const RowCoverage& coverage) {
  LogRecordBuilder record;
  for (size_t db = 0; db < coverage.flush_stamps.size(); ++db) {
    const HlcStamp stamp = coverage.flush_stamps[db];
    if (stamp != 0) record.add_flush(static_cast<uint16_t>(db), stamp);
  }
  if (record.empty()) return std::string();
  return record.take();
}

}  // namespace syntropy
