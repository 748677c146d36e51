#include "server/cluster/replication/copy/staged_copy.h"

#include <cassert>
#include <optional>
#include <span>
#include <utility>

#include "merkle/reconciler.h"
#include "server/cluster/replication/copy/spool_copy.h"
#include "server/cluster/replication/row_steps.h"
#include "server/cluster/trees/frozen_tree_rows.h"
#include "storage/base/last_stamp.h"
#include "storage/log/log_record.h"
#include "storage/upkeep/discard.h"

namespace syntropy {
namespace {

// Finds the rows that differ, and appends log records that would make them equal.
class DifferenceCollector final : public RowQuestions, private DifferenceListener {
 public:
  DifferenceCollector(Keyspace& keyspace, RowTrees& trees, LogApplier::OwnRow own,
                      std::string* records)
      : keyspace_(keyspace), trees_(trees), own_(own), records_(*records) {}

  Result<RowStep> begin(const StoreMarks& theirs, const LogPoint& /*source*/) override {
    // A row of the primary's own log is gone there only if it was purged. Otherwise the primary's disk
    // has lost that row, and the next check mends it from here.
    purged_ = own_ == LogApplier::OwnRow::kReplaced ? kLastStamp : theirs.purged;
    Result<RowTrees::Frozen> frozen = trees_.freeze(SlotRanges::all(), {});
    if (!frozen.ok()) return frozen.status();
    rows_.emplace(keyspace_, trees_, *std::move(frozen),
                  [this](std::span<const ReconcileRow> rows) {
                    for (const ReconcileRow& row : rows) found_.add_row(row.key, row.value);
                    return Status();
                  });
    const ReconcileOptions options{.pull = true, .tagged_fetches = keyspace_.may_have_parts()};
    reconciler_.emplace(&*rows_, options, static_cast<DifferenceListener*>(this));
    return next();
  }

  Result<RowStep> go_on(const std::vector<std::string>& replies,
                        const LogPoint& /*source*/) override {
    for (const std::string& reply : replies) {
      if (Status heard = reconciler_->receive(reply); !heard.ok()) return heard;
      if (reconciler_->done()) break;
    }
    return next();
  }

  Status note_log(std::string_view /*records*/) override { return {}; }

 private:
  void on_difference(DifferenceKind kind, std::string_view row_key) override {
    if (kind == DifferenceKind::kMissingThere && purged_ != 0) found_.add_purge(purged_, row_key);
  }
  void on_begin_anew() override {}  // to store a difference twice does no harm

  Result<RowStep> next() {
    Result<RowStep> step = step_of(*reconciler_);
    rows_->rest();
    if (!step.ok() || found_.empty()) return step;
    const Result<std::string> record = found_.take();
    if (!record.ok()) return record.status();
    records_ += *record;
    return step;
  }

  Keyspace& keyspace_;
  RowTrees& trees_;
  const LogApplier::OwnRow own_;
  std::string& records_;
  HlcStamp purged_ = 0;     // a row that only this node has is removed up to this stamp
  LogRecordBuilder found_;  // in the present step
  std::optional<FrozenTreeRows> rows_;
  std::optional<Reconciler> reconciler_;
};

RowStep give_up_staging() {
  RowStep step;
  step.needs_copy_in_place = true;
  return step;
}

}  // namespace

StagedCopyQuestions::StagedCopyQuestions(Keyspace& keyspace, RowTrees& trees, LogApplier& applier,
                                         StagedCopyPlan plan)
    : keyspace_(keyspace), applier_(applier), plan_(std::move(plan)) {
  const auto stage = [this](std::string_view record, const LogPoint&) {
    staged_ += record;
    return Status();
  };
  collecting_ = std::make_unique<SpoolCopyQuestions>(
      keyspace.engine(), stage,
      std::make_shared<DifferenceCollector>(keyspace, trees, plan_.own, &staged_));
}

Result<RowStep> StagedCopyQuestions::begin(const StoreMarks& theirs, const LogPoint& source) {
  const Result<std::string> flushes = flushes_of(keyspace_.coverage());
  if (!flushes.ok()) return flushes.status();
  // Any number of rows differ after a flush. A copy in place takes the flush first, and compares the rest.
  if (*flushes != theirs.flushes) return give_up_staging();
  theirs_ = theirs;
  return after_step(collecting_->begin(theirs, source));
}

Result<RowStep> StagedCopyQuestions::go_on(const std::vector<std::string>& replies,
                                           const LogPoint& source) {
  return after_step(collecting_->go_on(replies, source));
}

Result<RowStep> StagedCopyQuestions::after_step(Result<RowStep> step) {
  if (!step.ok()) return step;
  if (staged_.size() > plan_.max_bytes) return give_up_staging();
  step->holds_log = !step->done;
  if (!step->done) return step;
  if (Status stored = commit(); !stored.ok()) return stored;
  return step;
}

Status StagedCopyQuestions::commit() {
  if (theirs_.purged != 0) {
    LogRecordBuilder watermark;
    watermark.add_purge_watermark(theirs_.purged);
    staged_ += *watermark.take();
  }
  Status done = applier_.follow_clock(theirs_.clock);
  if (done.ok()) done = applier_.store_copy(staged_, plan_.own, plan_.history, plan_.offset);
  if (!done.ok()) return done;
  assert(!keyspace_.replication_log()->position().owed);
  // The discarded writes may have raised the watermark.
  const bool has_discarded = plan_.own == LogApplier::OwnRow::kReplaced;
  return has_discarded ? lower_purge_watermark(keyspace_, theirs_.purged) : Status();
}

}  // namespace syntropy
