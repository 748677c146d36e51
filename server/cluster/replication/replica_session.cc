#include "server/cluster/replication/replica_session.h"

#include <algorithm>
#include <utility>

#include "server/cluster/replication/follow_plan.h"
#include "storage/merge/log_applier.h"

namespace syntropy {
namespace {

bool same(const ReplicaAck& a, const ReplicaAck& b) {
  return a.log_received == b.log_received && a.following == b.following && a.applied == b.applied &&
         a.acknowledged == b.acknowledged && a.promise == b.promise && a.synced == b.synced;
}

StoreOpResult result_of_records(LogApplier& applier, const Status& applied) {
  const bool missed_patch = applied.is(StatusCode::kNotFound);
  // The node's rows are not those of its log, so its shard must not elect it before its next copy.
  const Status marked = missed_patch ? applier.begin_discard() : Status();
  return {marked.ok() ? applied : marked, {}, missed_patch};
}

// A patch stands for a long row, and a commit that patches a row twice has to copy that row. So a
// commit takes fewer bytes of such records.
size_t commit_weight(std::string_view record) {
  constexpr size_t kPatchWeight = 8;
  return record.size() * (has_patch(record) ? kPatchWeight : 1);
}

}  // namespace

StoreOpResult apply_store_op(LogApplier& applier, const StoreOp& op) {
  if (op.under_way) {
    const Status noted = op.under_way->note_log(op.records);
    if (!noted.ok()) return {noted, {}};
  }
  switch (op.kind) {
    case StoreOp::Kind::kFollow:
      return {applier.follow(op.history, op.offset, op.owed), {}};
    case StoreOp::Kind::kAppend:
      return result_of_records(applier, applier.append(op.offset, op.records));
    case StoreOp::Kind::kMerge:
      return result_of_records(applier, applier.merge(op.records, op.source));
    case StoreOp::Kind::kArrive: {
      const Status purged = op.records.empty() ? Status() : applier.purge_as_told(op.records);
      if (!purged.ok()) return {purged, {}};
      return {applier.arrive(op.history, op.offset), {}};
    }
    case StoreOp::Kind::kCompare:
      break;
  }
  Result<RowStep> step = ask_work(*op.comparison);
  if (!step.ok()) return {step.status(), {}};
  return {{}, std::move(*step)};
}

ReplicaSession::ReplicaSession(ReplicationLog& log, RowSessions& rows, SlotRanges slots,
                               const ReplicationSessionOptions& options, Random& random, TimeMs now)
    : log_(log),
      rows_(rows),
      slots_(std::move(slots)),
      options_(options),
      random_(random),
      connect_at_(now),
      backoff_ms_(options.backoff_min_ms) {}

void ReplicaSession::forget_session() {
  session_ = 0;
  ask_at_ = UINT64_MAX;
  begin_.reset();
  follow_asked_ = false;
  is_discard_due_ = false;
  log_in_.reset();
  comparison_.reset();
  purges_.clear();
  holds_log_ = false;
  pulled_rows_ = 0;
  acknowledged_ = sync_to_ = synced_ = 0;
  is_syncing_ = false;
  sent_ack_.reset();
  ack_at_ = UINT64_MAX;
}

void ReplicaSession::fail(std::string reason, TimeMs now) {
  last_error_ = std::move(reason);
  if (in_session()) disconnect_ = true;
  state_ = State::kIdle;
  forget_session();
  connect_at_ = now + backoff_ms_ / 2 + random_.below(backoff_ms_ / 2 + 1);
  backoff_ms_ = std::min(2 * backoff_ms_, options_.backoff_max_ms);
}

void ReplicaSession::connected(TimeMs now) {
  if (state_ != State::kConnecting) return;
  state_ = State::kAsking;
  while (session_ == 0) session_ = random_.next();
  heard_since_ = now;
  ask_at_ = now;
  lacks_base_ = std::exchange(has_missed_base_, false);
}

void ReplicaSession::disconnected(TimeMs now) {
  if (state_ == State::kIdle) return;
  fail("the connection to the primary was lost", now);
  disconnect_ = false;
}

void ReplicaSession::step(const PrimaryMessage& message, TimeMs now) {
  if (!in_session()) return;
  // Who is refused at the door hasn't said of which session it is.
  const auto* const refused = std::get_if<Refused>(&message);
  if (refused != nullptr && refused->session == 0) return on(*refused, now);
  std::visit(
      [&](const auto& known) {
        if (known.session != session_) return;
        last_heard_ = heard_since_ = now;
        refusal_.clear();
        on(known, now);
      },
      message);
}

void ReplicaSession::on(const Refused& message, TimeMs now) {
  refusal_ = message.reason;
  fail(message.reason, now);
}

void ReplicaSession::on(const Discard& message, TimeMs now) {
  if (state_ != State::kAsking) return;
  if (message.history.empty()) return fail("the primary sent an invalid message", now);
  state_ = State::kDiscarding;
  const DiscardPlan plan{message.history, message.common,
                         may_stage() ? DiscardTime::kWithCopy : DiscardTime::kNow};
  comparison_.emplace(kDiscardRound, ComparisonAsker::Purpose::kDiscard,
                      rows_.discard_questions(plan, slots_), StoreMarks(), 0, options_.stream);
}

void ReplicaSession::on(const Begin& message, TimeMs now) {
  if (begin_) {  // it had not seen our answer
    sent_ack_.reset();
    return;
  }
  if (state_ == State::kDiscarding && !comparison_->done()) return;
  if (message.history.empty() || (message.common && *message.common > log_.offset()) ||
      (!message.copy && message.common != message.log_offset)) {
    return fail("the primary sent an invalid message", now);
  }
  comparison_.reset();
  ask_at_ = UINT64_MAX;
  begin_ = message;
  log_in_.emplace(message.log_offset);
  backoff_ms_ = options_.backoff_min_ms;
  // Without a common log, the node has no commit that the shard could need, and removes all its rows.
  if (message.common) {
    // The primary holds its log back during a staged copy. If it writes too much for that, the session
    // ends, and the next one finds this node far behind.
    const bool is_far_behind = message.log_offset - *message.common > options_.staged_bytes;
    if (message.copy && may_stage() && !is_far_behind) return begin_staged_copy(message);
    if (is_discard_due_) return restart_in_place(now);
  }
  if (message.copy) {
    comparison_.emplace(kCopyRound, ComparisonAsker::Purpose::kCopy,
                        rows_.questions(flow_of_copy(message), slots_), message.marks, 0,
                        options_.stream);
  }
  state_ = message.copy ? State::kCopying : State::kFollowing;
}

bool ReplicaSession::may_stage() const {
  return !copies_in_place_ && !log_.position().owed;
}

void ReplicaSession::begin_staged_copy(const Begin& begin) {
  const LogApplier::OwnRow own =
      is_discard_due_ ? LogApplier::OwnRow::kReplaced : LogApplier::OwnRow::kMerged;
  const StagedCopyPlan plan{begin.history, begin.log_offset, own,
                            options_.staged_bytes};
  comparison_.emplace(kCopyRound, ComparisonAsker::Purpose::kCopy, rows_.staged_questions(plan),
                      begin.marks, 0, options_.stream);
  follow_asked_ = true;  // the log stays where it is until the copy's commit
  state_ = State::kCopying;
}

// This session may have put off its discard, which must come before a copy in place.
void ReplicaSession::restart_in_place(TimeMs now) {
  copies_in_place_ = true;
  fail("the copy needs more than one commit", now);
  connect_at_ = now;
}

RowFlow ReplicaSession::flow_of_copy(const Begin& begin) const {
  if (state_ == State::kDiscarding && begin.common) return RowFlow::kPullAfterDiscard;
  const LogPosition primary{begin.history, begin.log_offset, std::nullopt};
  return begin.common || has_part_of_copy(primary, log_.position()) ? RowFlow::kPull
                                                                    : RowFlow::kPullAfresh;
}

void ReplicaSession::on(const LogData& message, TimeMs now) {
  primary_log_end_ = message.log_end;
  if (!log_in_) return;  // Begin has yet to come: it will be sent again
  const uint64_t before = log_in_->received();
  const Status accepted = log_in_->accept(message.piece);
  if (!accepted.ok()) return fail(std::string(accepted.message()), now);
  // Nothing new: the acknowledgement was lost, or is late.
  if (log_in_->received() == before && !log_in_->has_records()) sent_ack_.reset();
}

void ReplicaSession::on(const PrimaryHeartbeat& message, TimeMs) {
  sync_to_ = std::max(sync_to_, message.sync_to);
  primary_log_end_ = message.log_end;
}

void ReplicaSession::on(const Compare& message, TimeMs) {
  if (state_ != State::kFollowing || message.round <= kCopyRound) return;
  // One at a time; the message comes again.
  if (comparison_ && (!comparison_->done() || comparison_->round() >= message.round)) return;
  comparison_.emplace(message.round, ComparisonAsker::Purpose::kCheck,
                      rows_.questions(RowFlow::kBoth, slots_), message.marks, message.offset,
                      options_.stream);
  if (log_in_->taken() > message.offset) comparison_->give_up();
}

void ReplicaSession::on(const AskAck& message, TimeMs now) {
  if (!comparison_ || comparison_->round() != message.round) return;
  comparison_->acknowledged(message.received, now);
}

void ReplicaSession::on(const Reply& message, TimeMs now) {
  if (!comparison_ || comparison_->round() != message.round) return;
  const Status accepted = comparison_->accept(message.piece);
  if (!accepted.ok()) fail(std::string(accepted.message()), now);
}

void ReplicaSession::stored(const StoreOpResult& result, TimeMs now) {
  const std::optional<StoreOp::Kind> kind = std::exchange(op_, std::nullopt);
  if (!kind || op_session_ != session_ || session_ == 0) return;
  if (*kind == StoreOp::Kind::kCompare && result.status.is(StatusCode::kUnavailable) &&
      comparison_ && comparison_->purpose() == ComparisonAsker::Purpose::kCheck) {
    return comparison_->give_up();  // the trees are being made; it will be asked again
  }
  has_missed_base_ = result.missed_patch;
  if (!result.status.ok()) return fail(std::string(result.status.message()), now);
  if (result.step.needs_copy_in_place) return restart_in_place(now);
  if (*kind == StoreOp::Kind::kCompare && comparison_) {
    pulled_rows_ = result.step.pulled;
    holds_log_ = result.step.holds_log;
    comparison_->worked(result.step);
    if (result.step.puts_off_discard) is_discard_due_ = true;
  }
  if (*kind == StoreOp::Kind::kArrive) {
    begin_->copy = copies_in_place_ = false;
    state_ = State::kFollowing;
  }
}

void ReplicaSession::acknowledged(ReplicationSessionId session, uint64_t offset) {
  if (session == session_) acknowledged_ = std::max(acknowledged_, offset);
}

void ReplicaSession::synced(const Ready::Sync& sync, bool is_done) {
  if (sync.session != session_) return;
  is_syncing_ = false;
  if (is_done) {
    synced_ = std::max(synced_, sync.offset);
  } else {
    sync_to_ = 0;  // the primary asks again
  }
}

StoreOp ReplicaSession::follow_op() {
  StoreOp op;
  op.kind = StoreOp::Kind::kFollow;
  op.session = session_;
  // A log that the primary's has nothing in common with is no history to go on from.
  if (begin_->common) op.history = begin_->history;
  op.offset = begin_->common.value_or(0);
  // Should another primary take this one's place, no lineage would tell it whose the rows are.
  const bool is_unaccounted = !begin_->common && is_discard_due_;
  // A copy drops what its primary has purged, and the shard may never commit that purge.
  const bool copies_onto_log = begin_->common && begin_->copy;
  op.owed = is_unaccounted || copies_onto_log ? LogPoint{begin_->history.back().id, kAnyRow} : log_.position().owed;
  return op;
}

std::optional<StoreOp> ReplicaSession::next_op() {
  if (!begin_) return next_comparison_op();
  if (!std::exchange(follow_asked_, true)) return follow_op();
  if (state_ == State::kCopying && comparison_->done()) {
    StoreOp op;
    op.session = session_;
    // What has come of the log and is not merged yet is appended then.
    op.kind = StoreOp::Kind::kArrive;
    op.history = begin_->history;
    op.offset = log_in_->taken();
    if (!purges_.empty()) op.records = *purges_.take();
    return op;
  }
  std::optional<StoreOp> next;
  if (comparison_next_) next = next_comparison_op();
  const bool compared = next.has_value();
  if (!next) next = next_log_op();
  if (!next) next = next_comparison_op();
  comparison_next_ = !compared;
  return next;
}

std::optional<StoreOp> ReplicaSession::next_log_op() {
  if (!log_in_->has_records() || holds_log_) return std::nullopt;
  // The rows here are frozen first. Old rows that the log brings, as the parts of a collection that was
  // spread, would look like rows that the primary has purged.
  if (state_ == State::kCopying && !comparison_->begun()) return std::nullopt;
  StoreOp op;
  op.session = session_;
  if (comparison_) op.under_way = comparison_->under_way();
  if (state_ == State::kCopying) {
    op.kind = StoreOp::Kind::kMerge;
    op.records = log_in_->take(options_.store_bytes, UINT64_MAX, commit_weight);
    // Records that can't be read fail in the store.
    (void)LogApplier::add_purges(op.records, &purges_);
    op.source = {begin_->history.back().id, log_in_->taken()};
    return op;
  }
  uint64_t end = UINT64_MAX;
  if (comparison_ && !comparison_->begun() && !comparison_->done()) end = comparison_->offset();
  op.kind = StoreOp::Kind::kAppend;
  op.offset = log_in_->taken();
  if (op.offset >= end) return std::nullopt;
  op.records = log_in_->take(options_.store_bytes, end, commit_weight);
  return op;
}

std::optional<StoreOp> ReplicaSession::next_comparison_op() {
  if (!comparison_ || !comparison_->has_work()) return std::nullopt;
  LogPoint source;
  if (log_in_) source = {begin_->history.back().id, log_in_->taken()};
  const bool check = comparison_->purpose() == ComparisonAsker::Purpose::kCheck;
  if (check && !comparison_->begun() && source.offset != comparison_->offset()) return std::nullopt;
  StoreOp op;
  op.kind = StoreOp::Kind::kCompare;
  op.session = session_;
  op.comparison = comparison_->take_work(source);
  return op;
}

void ReplicaSession::ask(TimeMs now, Ready* ready) {
  // A step on the store that an earlier session asked for may still move the log.
  if (now < ask_at_ || op_) return;
  ready->send.push_back(Follow{session_, log_.position(), lacks_base_});
  ask_at_ = now + options_.stream.retry_ms;
}

// An append is received, applied and then durable. Only the last step is news that a client waits
// for, so one message tells of all three. The primary's window must not run out meanwhile.
bool ReplicaSession::may_delay(const ReplicaAck& ack) const {
  const bool is_appending = op_ == StoreOp::Kind::kAppend || ack.acknowledged < ack.applied;
  ReplicaAck known = ack;
  known.log_received = sent_ack_->log_received;
  known.applied = sent_ack_->applied;
  return ack.following && is_appending && same(known, *sent_ack_) &&
         ack.log_received - sent_ack_->log_received < options_.stream.piece_bytes / 2;
}

void ReplicaSession::send_ack(TimeMs now, Ready* ready) {
  if (!begin_) return;
  ReplicaAck ack;
  ack.session = session_;
  ack.promise = promise_;
  ack.log_received = log_in_->received();
  ack.following = state_ == State::kFollowing && op_ != StoreOp::Kind::kFollow;
  if (ack.following) {
    ack.applied = log_.offset();
    ack.acknowledged = std::min(acknowledged_, ack.applied);
    ack.synced = std::min(synced_, ack.applied);
  }
  if (sent_ack_ && now < ack_at_ && (same(*sent_ack_, ack) || may_delay(ack))) return;
  ready->send.push_back(ack);
  sent_ack_ = ack;
  ack_at_ = now + options_.heartbeat_ms;
}

ReplicaSession::Ready ReplicaSession::take_ready(TimeMs now) {
  Ready ready;
  if (in_session() && now >= heard_since_ + options_.timeout_ms) {
    fail("the primary timed out", now);
  }
  if (!op_) {
    ready.op = next_op();
    if (ready.op) {
      op_ = ready.op->kind;
      op_session_ = session_;
    }
  }
  ready.disconnect = std::exchange(disconnect_, false);
  if (state_ == State::kIdle && now >= connect_at_) {
    state_ = State::kConnecting;
    ready.connect = true;
  }
  if (!in_session()) return ready;
  ask(now, &ready);
  if (comparison_) comparison_->collect(session_, now, &ready.send);
  const bool has_log = state_ == State::kFollowing && op_ != StoreOp::Kind::kFollow;
  if (has_log && synced_ < sync_to_ && sync_to_ <= log_.offset() && !is_syncing_) {
    is_syncing_ = true;
    ready.sync = {session_, log_.offset()};
  }
  send_ack(now, &ready);
  return ready;
}

TimeMs ReplicaSession::next_deadline() const {
  if (state_ == State::kIdle) return connect_at_;
  if (state_ == State::kConnecting) return UINT64_MAX;
  TimeMs deadline = heard_since_ + options_.timeout_ms;
  if (!op_) deadline = std::min(deadline, ask_at_);
  if (comparison_) deadline = std::min(deadline, comparison_->next_deadline());
  return std::min(deadline, ack_at_);
}

}  // namespace syntropy
