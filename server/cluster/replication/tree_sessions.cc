#include "server/cluster/replication/tree_sessions.h"

#include <algorithm>
#include <functional>
#include <optional>
#include <unordered_set>
#include <utility>

#include "merkle/reconciler.h"
#include "merkle/responder.h"
#include "server/cluster/replication/copy/spool_copy.h"
#include "server/cluster/replication/copy/staged_copy.h"
#include "server/cluster/replication/row_steps.h"
#include "server/cluster/replication/tail/tail_exchange.h"
#include "server/cluster/replication/tail/tail_keeper.h"
#include "server/cluster/trees/frozen_tree_rows.h"
#include "storage/base/slot.h"
#include "storage/keyspace/spool/spool_table.h"
#include "storage/log/log_record.h"
#include "storage/merge/sites/site_rows.h"
#include "storage/row/counter.h"
#include "storage/row/library_row.h"
#include "storage/row/row.h"
#include "storage/upkeep/discard.h"

namespace syntropy {
namespace {

// Of rows that are pushed here: clients wait for a commit to end.
constexpr size_t kRowsPerCommit = 64;
// Of rows that are pulled. An estimate of what fits into the processor's caches.
constexpr size_t kPulledBytesPerCommit = size_t{64} << 10;

bool is_as_old_as(std::string_view row_value, HlcStamp stamp) {
  const Result<RowView> row = decode_row(row_value);
  if (!row.ok()) return false;
  const Result<HlcStamp> newest = newest_stamp_of(*row);
  return newest.ok() && *newest <= stamp;
}

}  // namespace

// --- the side that is asked ----------------------------------------------------------------------

class TreeSessions::Answers final : public RowAnswers {
 public:
  Answers(TreeSessions& sessions, RowSender sender) : sessions_(sessions), sender_(sender) {}

  Status freeze() override {
    // A replica that takes this one's place has to outrun its clock, also after hours without a write.
    if (sessions_.keyspace_.replication_log()->writer()) sessions_.keyspace_.refresh_clock();
    // What becomes this shard's own meanwhile is foreign no longer, and nothing of it has gone.
    const SlotRanges foreign = sessions_.foreign();
    Result<RowTrees::Frozen> frozen = sessions_.trees_.freeze(SlotRanges::all(), [this] {
      position_ = sessions_.keyspace_.replication_log()->position();
      marks_.purged = sessions_.keyspace_.purged_up_to();
      marks_.spools = sessions_.keyspace_.spools().ids();
    });
    if (!frozen.ok()) return frozen.status();
    Result<std::string> own_flushes = flushes_of(frozen->rows.coverage);
    if (!own_flushes.ok()) return own_flushes.status();
    marks_.flushes = std::move(*own_flushes);
    marks_.clock = frozen->rows.clock;
    marks_.foreign = foreign;
    rows_.emplace(sessions_.keyspace_, sessions_.trees_, std::move(*frozen),
                  [this](std::span<const ReconcileRow> rows) { return merge(rows); });
    responder_.emplace(&*rows_);
    return {};
  }

  const LogPosition& position() const override { return position_; }
  const StoreMarks& marks() const override { return marks_; }
  std::string answer(std::string_view request) override {
    if (is_tail_request(request)) return keep_tail(sessions_.keyspace_, request);
    if (is_spool_request(request))
      return answer_spools(sessions_.keyspace_.engine(), *rows_->frozen().rows.snapshot, request);
    std::string reply = responder_->answer(request);
    rows_->rest();
    return reply;
  }
  uint64_t rows_read() const override { return rows_->rows_read(); }
  Status purge(std::string_view purges) override {
    return sessions_.applier_.take_over(purges, sender_);
  }

 private:
  Status merge(std::span<const ReconcileRow> rows) {
    while (rows.size() > kRowsPerCommit) {
      const Status merged = merge(rows.first(kRowsPerCommit));
      if (!merged.ok()) return merged;
      rows = rows.subspan(kRowsPerCommit);
    }
    LogRecordBuilder builder;
    for (const ReconcileRow& row : rows) builder.add_row(row.key, row.value);
    if (builder.empty()) return {};
    Result<std::string> record = builder.take();
    if (!record.ok()) return record.status();
    return sessions_.applier_.take_over(*record, sender_);
  }

  TreeSessions& sessions_;
  const RowSender sender_;
  LogPosition position_;
  StoreMarks marks_;
  std::optional<FrozenTreeRows> rows_;
  std::optional<Responder> responder_;
};

std::shared_ptr<RowAnswers> TreeSessions::answers(RowSender sender) {
  return std::make_shared<Answers>(*this, sender);
}

// --- the side that asks --------------------------------------------------------------------------

class TreeSessions::Questions final : public RowQuestions, private DifferenceListener {
 public:
  Questions(TreeSessions& sessions, RowFlow flow, const SlotRanges& slots,
            RowListing::Listener listener = nullptr)
      : sessions_(sessions), flow_(flow), listener_(std::move(listener)) {
    options_.slots = slots;
    options_.tagged_fetches = sessions.keyspace_.may_have_parts();
    options_.pull = flow != RowFlow::kDiscard && flow != RowFlow::kList;
    options_.push = flow == RowFlow::kBoth;
  }

  bool is_copy() const { return options_.pull && !options_.push; }

  Result<RowStep> begin(const StoreMarks& theirs, const LogPoint& source) override {
    if (const Status cleared = clear_way(theirs); !cleared.ok()) return cleared;
    if (options_.pull) {
      const Status taken = take(theirs, source);
      if (!taken.ok()) return taken;
    }
    Result<RowTrees::Frozen> frozen = sessions_.trees_.freeze(options_.slots, {});
    if (!frozen.ok()) return frozen.status();
    rows_.emplace(sessions_.keyspace_, sessions_.trees_, std::move(*frozen),
                  [this](std::span<const ReconcileRow> rows) { return keep(rows); });
    reconciler_.emplace(&*rows_, options_, static_cast<DifferenceListener*>(this));
    return next(source, /*may_defer=*/false);
  }

  Result<RowStep> go_on(const std::vector<std::string>& replies, const LogPoint& source) override {
    for (const std::string& reply : replies) {
      const Status heard = reconciler_->receive(reply);
      if (!heard.ok()) return heard;
      if (reconciler_->done()) break;
    }
    return next(source, /*may_defer=*/!replies.empty());
  }

  // A slot move may bring an old row again that the other side lacked when it froze its rows.
  Status note_log(std::string_view records) override {
    if (purged_ == 0 || !rows_) return {};
    std::unique_ptr<EngineIterator> frozen;
    LogRecordReader reader(records);
    LogItem item;
    Result<bool> more = reader.next(&item);
    for (; more.ok() && *more; more = reader.next(&item)) {
      if (item.kind != LogItem::Kind::kRow || !is_as_old_as(item.row_value, purged_)) continue;
      if (!frozen)
        frozen = sessions_.keyspace_.engine().iterate({}, {}, rows_->frozen().rows.snapshot.get());
      frozen->seek(item.row_key);
      // Where a file is damaged, the row may be there.
      if (frozen->valid() ? frozen->key() == item.row_key : !frozen->status().ok())
        brought_again_.emplace(item.row_key);
    }
    return more.status();
  }

 private:
  void on_difference(DifferenceKind kind, std::string_view row_key) override {
    const Result<RowKeyView> key = decode_row_key(row_key);
    if (options_.pull && key.ok() && foreign_.contains(key->slot)) {
      ++(kind == DifferenceKind::kMissingThere && !options_.push ? foreign_told_ : foreign_moved_);
    }
    if (options_.pull && kind == DifferenceKind::kMissingThere && purged_ != 0) {
      lacking_.emplace_back(row_key);
    }
    if (listener_) listener_(row_key, kind != DifferenceKind::kMissingHere);
    if (flow_ == RowFlow::kDiscard && kind != DifferenceKind::kMissingHere) {
      discarded_.emplace_back(row_key);
    }
  }
  // As the summary does: what was moved stays counted, and what was only told is found again.
  void on_begin_anew() override { foreign_told_ = 0; }

  // For store().
  Status keep(std::span<const ReconcileRow> rows) {
    for (const ReconcileRow& row : rows) {
      if (merged_.empty() || merged_.back().bytes() >= kPulledBytesPerCommit)
        merged_.emplace_back();
      (row.key == site_marks_row_key() ? site_marks_ : merged_.back()).add_row(row.key, row.value);
    }
    return {};
  }

  Status clear_way(const StoreMarks& theirs) {
    Keyspace& keyspace = sessions_.keyspace_;
    switch (flow_) {
      case RowFlow::kBoth:
      case RowFlow::kList:
        break;
      case RowFlow::kDiscard:
        return sessions_.applier_.begin_discard();
      case RowFlow::kPull:
        // A copy that goes on after a break may have brought a flush that the primary has lost since.
        if (!keyspace.replication_log()->position().history.empty()) break;
        [[fallthrough]];
      case RowFlow::kPullAfterDiscard: {
        // What a flush has killed may be gone from the disk, so the flush can't be undone.
        const Result<std::string> flushes = flushes_of(keyspace.coverage());
        if (!flushes.ok()) return flushes.status();
        const Result<bool> is_flushed = has_later_flush(*flushes, theirs.flushes);
        if (!is_flushed.ok()) return is_flushed.status();
        if (*is_flushed) return discard_rows(keyspace);
        // The discarded writes may have raised the watermark above rows that this node has yet to get.
        return flow_ == RowFlow::kPullAfterDiscard ? lower_purge_watermark(keyspace, theirs.purged)
                                                   : Status();
      }
      case RowFlow::kPullAfresh: {
        const Status forgotten = sessions_.applier_.stop_writing(LogApplier::Keep::kNothing);
        return forgotten.ok() ? discard_rows(keyspace) : forgotten;
      }
    }
    return {};
  }

  Status discard() {
    const std::vector<std::string> row_keys = std::exchange(discarded_, {});
    Status done;
    for (size_t i = 0; i < row_keys.size() && done.ok(); i += kRowsPerCommit) {
      done = sessions_.applier_.discard(
          std::span(row_keys).subspan(i, std::min(kRowsPerCommit, row_keys.size() - i)));
    }
    return done;
  }

  Status take(const StoreMarks& theirs, const LogPoint& source) {
    purged_ = theirs.purged;
    foreign_ = theirs.foreign;
    const Status followed = sessions_.applier_.follow_clock(theirs.clock);
    if (!followed.ok() || theirs.flushes.empty()) return followed;
    return sessions_.applier_.merge(theirs.flushes, source);
  }

  Result<RowStep> next(const LogPoint& source, bool may_defer) {
    Result<RowStep> asked = step_of(*reconciler_);
    if (!asked.ok()) return asked;
    RowStep step = *std::move(asked);
    // Copies that a move has left, or that have gone again, on a node which has been a primary meanwhile
    // are no fault of a log.
    step.differences -= foreign_moved_ + foreign_told_;
    rows_->rest();
    // The other side answers while this one stores.
    step.has_unstored_rows = may_defer && !step.done && !step.requests.empty() && !merged_.empty();
    if (step.has_unstored_rows) return step;
    const Status stored = store(source, step.done);
    if (!stored.ok()) return stored;
    if (step.done && options_.push) add_site_rows(sessions_.keyspace_, options_.slots, &purges_);
    if (step.done && !purges_.empty()) {
      Result<std::string> purges = purges_.take();
      if (!purges.ok()) return purges.status();
      step.purges = std::move(*purges);
    }
    return step;
  }

  // What came with the replies.
  Status store(const LogPoint& source, bool done) {
    if (flow_ == RowFlow::kDiscard) return discard();
    for (LogRecordBuilder& rows : std::exchange(merged_, {})) {
      if (rows.empty()) continue;
      Result<std::string> record = rows.take();
      if (!record.ok()) return record.status();
      const Status merged = sessions_.applier_.merge(*record, source);
      if (!merged.ok()) return merged;
    }
    std::erase_if(lacking_,
                  [this](const std::string& key) { return brought_again_.contains(key); });
    if (!lacking_.empty()) {
      const Status dropped = sessions_.applier_.drop(std::exchange(lacking_, {}), purged_);
      if (!dropped.ok()) return dropped;
    }
    if (!done || !options_.pull) return {};
    if (!site_marks_.empty()) {
      const Result<std::string> marks = site_marks_.take();
      Status stored = marks.ok() ? sessions_.applier_.purge_as_told(*marks) : marks.status();
      if (!stored.ok()) return stored;
    }
    if (purged_ != 0) {
      const Status raised = sessions_.applier_.raise_watermark(purged_);
      if (!raised.ok()) return raised;
    }
    // The other side may purge what this one now says that it holds.
    return sessions_.keyspace_.engine().sync();
  }

  TreeSessions& sessions_;
  const RowFlow flow_;
  const RowListing::Listener listener_;
  ReconcileOptions options_;
  HlcStamp purged_ = 0;               // the other side's watermark, in a pull
  SlotRanges foreign_;                // of the other side, in a pull
  LogRecordBuilder purges_;           // for RowStep::purges
  std::vector<LogRecordBuilder> merged_;  // rows that came and aren't merged yet, by commits
  LogRecordBuilder site_marks_;       // they wait until all rows are here
  std::vector<std::string> lacking_;  // rows that the other side hasn't got
  std::vector<std::string> discarded_;  // rows that differ, and aren't removed yet
  uint64_t foreign_moved_ = 0;        // differences in slots of other shards, whose rows were sent
  uint64_t foreign_told_ = 0;         // the other differences there
  std::unordered_set<std::string> brought_again_;  // old rows of this side, by the log
  std::optional<FrozenTreeRows> rows_;
  std::optional<Reconciler> reconciler_;
};

std::shared_ptr<RowQuestions> TreeSessions::questions(RowFlow flow, const SlotRanges& slots) {
  auto rows = std::make_shared<Questions>(*this, flow, slots);
  if (!rows->is_copy()) return rows;
  return std::make_shared<SpoolCopyQuestions>(
      keyspace_.engine(), std::bind_front(&LogApplier::merge, &applier_), std::move(rows));
}

std::shared_ptr<RowQuestions> TreeSessions::staged_questions(const StagedCopyPlan& plan) {
  return std::make_shared<StagedCopyQuestions>(keyspace_, trees_, applier_, plan);
}

std::shared_ptr<RowQuestions> TreeSessions::discard_questions(const DiscardPlan& plan,
                                                              const SlotRanges& slots) {
  return std::make_shared<TailQuestions>(
      keyspace_, applier_, plan, [this, slots](RowListing::Listener listener) {
        const RowFlow flow = listener ? RowFlow::kList : RowFlow::kDiscard;
        return std::make_shared<Questions>(*this, flow, slots, std::move(listener));
      });
}

void TreeSessions::set_foreign(SlotRanges slots) {
  const std::lock_guard<std::mutex> lock(mutex_);
  foreign_ = std::move(slots);
}

SlotRanges TreeSessions::foreign() const {
  const std::lock_guard<std::mutex> lock(mutex_);
  return foreign_;
}

}  // namespace syntropy
