#include "server/cluster/replication/row_steps.h"

#include <map>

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

Result<bool> has_later_flush(std::string_view flushes, std::string_view others) {
  std::map<uint16_t, HlcStamp> known;
  LogItem item;
  LogRecordReader other_items(others);
  Result<bool> more = other_items.next(&item);
  for (; more.ok() && *more; more = other_items.next(&item)) known[item.db] = item.stamp;
  if (!more.ok()) return more;
  LogRecordReader items(flushes);
  for (more = items.next(&item); more.ok() && *more; more = items.next(&item)) {
    if (item.stamp > known[item.db]) return true;
  }
  return more;
}

}  // namespace syntropy
