#include "server/cluster/replication/row_steps.h"

#include <algorithm>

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

Result<bool> has_later_flush(const RowCoverage& coverage, std::string_view theirs) {
  auto stamps = coverage.flush_stamps;
  LogRecordReader reader(theirs);
  LogItem item;
  Result<bool> more = reader.next(&item);
  for (; more.ok() && *more; more = reader.next(&item)) {
    if (item.db < stamps.size() && stamps[item.db] <= item.stamp) stamps[item.db] = 0;
  }
  if (!more.ok()) return more.status();
  return std::ranges::any_of(stamps, [](HlcStamp stamp) { return stamp != 0; });
}

}  // namespace syntropy
