// Taking what is there for all there is, where rows of a node that follows another one were lost and
// what replaced them is known: RowTrees::adopt_leaf().
#include <iterator>
#include <set>
#include <utility>

#include "server/cluster/trees/covered_rows.h"
#include "server/cluster/trees/row_trees.h"
#include "storage/log/log_record.h"
#include "storage/merge/log_applier.h"
#include "storage/row/counter.h"
#include "storage/row/row.h"
#include "storage/upkeep/mending.h"

namespace syntropy {
namespace {

// Their rows, as if they came from elsewhere than the log: for this node's may not have come that far.
Status merge_rows(Keyspace& keyspace, std::span<const ReconcileRow> rows) {
  const LogPosition position = keyspace.replication_log()->position();
  const LineageId lineage = position.owed ? position.owed->lineage : position.lineage();
  for (const ReconcileRow& row : rows) {
    LogRecordBuilder builder;
    builder.add_row(row.key, row.value);
    const Result<std::string> record = builder.take();
    if (!record.ok()) return record.status();
    const Status merged = LogApplier(keyspace).merge(*record, {lineage, UINT64_MAX});
    if (!merged.ok()) return merged;
  }
  return {};
}

// Has come back, because its removal was lost: the primary doesn't have it, and it is as old as what
// was purged.
bool was_purged(const Keyspace& keyspace, std::string_view value) {
  const Result<RowView> row = decode_row(value);
  const Result<HlcStamp> newest = row.ok() ? newest_stamp_of(*row) : row.status();
  return newest.ok() && *newest <= keyspace.purged_up_to();
}

}  // namespace

Status RowTrees::adopt_leaf(const Leaf& leaf, std::span<const ReconcileRow> theirs) {
  const ReplicationLog* const log = keyspace_.replication_log();
  if (log == nullptr || log->writer()) return Status::unavailable("this node is not a replica");
  const Status merged = merge_rows(keyspace_, theirs);
  if (!merged.ok()) return merged;
  std::set<std::string_view> known;
  for (const ReconcileRow& row : theirs) known.insert(row.key);

  const uint64_t first = first_position(leaf.level, leaf.index);
  const uint64_t end = first_position(leaf.level, leaf.index + 1);
  const std::lock_guard one(read_mutex_);
  const ReadAroundDamage around;
  std::optional<Summary> sum;
  const Tree* tree = nullptr;
  const FrozenRows frozen = keyspace_.freeze([&](uint64_t) {
    const auto lock = catch_up();
    sum = leaf_sum(leaf);
    tree = tree_.get();
  });
  if (!sum) return Status::unavailable("the trees are being built: try again later");

  // What is written meanwhile changes the sums by itself.
  Summary difference;
  difference.rows -= sum->rows;
  difference.check = sum->check;
  difference.sketch = sum->sketch;
  std::vector<ReconcileRow> purged;
  const CoveredRows rows(keyspace_.engine(), frozen.snapshot.get(), frozen.coverage, databases());
  Status done = rows.visit(first, end,
                           [&](const RowMark& mark, std::string_view key, std::string_view value) {
                             if (!known.contains(key) && was_purged(keyspace_, value)) {
                               purged.push_back({std::string(key), std::string(value)});
                             } else {
                               difference.add(mark);
                             }
                             return true;
                           });
  for (const ReconcileRow& row : purged) {
    if (done.ok()) done = mend_row(keyspace_, row.key, row.value, std::nullopt);
  }
  if (!done.ok()) return done;
  // It has become the writer meanwhile: what is missing may be on a replica.
  if (log->writer()) return Status::unavailable("this node is no longer a replica");
  const auto lock = catch_up();
  if (tree_.get() != tree) return {};  // all rows were flushed
  tree_->correct(first, difference);
  adopted_[first] = end;
  return {};
}

Status RowTrees::settle_adopted() {
  std::map<uint64_t, uint64_t> adopted;
  {
    const std::lock_guard one(read_mutex_);
    adopted = adopted_;
  }
  if (adopted.empty()) return {};
  Status settled = settle_lost_expiries(keyspace_, [&](std::string_view row_key) {
    const Result<RowKeyView> key = decode_row_key(row_key);
    if (!key.ok()) return false;
    const uint64_t position = row_position(key->slot, key->hash);
    const auto after = adopted.upper_bound(position);
    return after != adopted.begin() && position < std::prev(after)->second;
  });
  std::set<uint16_t> slots;
  for (const auto& [first, end] : adopted) slots.insert(slot_of_position(first));
  int64_t more_keys = 0;
  for (const uint16_t slot : slots) {
    if (settled.ok()) settled = settle_lost_parts(keyspace_, slot);
    if (settled.ok()) settled = read_slots({slot, slot}, &more_keys);
  }
  // Only a node of a cluster follows by a log, and it has one database.
  if (settled.ok()) settled = correct_counts(keyspace_, 0, more_keys, 0);
  if (!settled.ok()) return settled;
  {
    const std::lock_guard one(read_mutex_);
    for (const auto& [first, end] : adopted) adopted_.erase(first);
  }
  return save();
}

}  // namespace syntropy
