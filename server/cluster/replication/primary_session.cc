#include "server/cluster/replication/primary_session.h"

#include <algorithm>
#include <utility>

#include "server/cluster/replication/term_lineage.h"

namespace syntropy {

PrimarySession::PrimarySession(ReplicationLog& log, RowSessions& rows,
                               const ReplicationSessionOptions& options, TimeMs now)
    : log_(log), rows_(rows), options_(options), last_heard_(now) {}

void PrimarySession::close(std::string reason) {
  if (state_ == State::kClosed) return;
  state_ = State::kClosed;
  closed_because_ = std::move(reason);
  reader_.reset();
  whole_rows_.reset();
  log_out_.reset();
  answerer_.reset();
}

bool PrimarySession::still_writer() const {
  if (!log_.writer()) return false;
  const History history = log_.position().history;
  return !history.empty() && history.back().id == lineage_;
}

void PrimarySession::step(const ReplicaMessage& message, TimeMs now) {
  if (state_ == State::kClosed) return;
  std::visit([&](const auto& known) { on(known, now); }, message);
}

void PrimarySession::on(const Follow& message, TimeMs now) {
  if (message.session == 0) return;
  last_heard_ = now;
  if (message.session == session_) {
    if (!begun_) control_due_ = std::min(control_due_, now);
    return;
  }
  if (state_ != State::kWaiting) return close("the replica has restarted its session");
  session_ = message.session;
  if (sync_to_ != 0) sync_due_ = now;  // it could not be asked for without a session
  const LogPosition position = log_.position();
  if (!log_.writer() || position.history.empty()) return close("this node is not a primary");
  lineage_ = position.history.back().id;
  if (term_of(message.position) > term_of(lineage_))
    return close("the replica has followed a later term");
  plan_ = plan_to_follow(position, message.position);
  owes_rows_ = message.position.owed.has_value();
  lacks_base_ = message.lacks_base;
  if (!plan_.has_tail) return begin();
  state_ = State::kDiscarding;
  control_due_ = now;
  answerer_.emplace(kDiscardRound, rows_.answers(RowSender::kIgnored), /*waits_for_asker=*/true,
                    options_.compare_rate, options_.stream);
}

void PrimarySession::request_sync(uint64_t offset) {
  if (offset <= sync_to_) return;
  sync_to_ = offset;
  sync_due_ = 0;
}

void PrimarySession::begin() {
  if (!still_writer()) return close("this node is no longer a primary");
  answerer_.reset();
  begin_ = Begin{session_, {}, plan_.common, false, 0, {}};
  // The reader holds the backlog from here on, so look at what it covers afterwards.
  if (plan_.common) reader_ = std::make_unique<LogReader>(log_, *plan_.common);
  if (reader_ && !plan_.has_tail && can_read_backlog()) return begin_to_stream();
  reader_.reset();
  whole_rows_ = std::make_unique<WholeRows>(log_);  // before the rows are frozen
  state_ = State::kCopying;
  answerer_.emplace(kCopyRound, rows_.answers(RowSender::kIgnored), /*waits_for_asker=*/false,
                    options_.compare_rate, options_.stream);
}

// What the replica owes is in the log by now, so later patches find their bases.
bool PrimarySession::can_read_backlog() const {
  const bool reads_patches = !owes_rows_ && !lacks_base_;
  return log_.covers(*plan_.common) && (reads_patches || !log_.has_patch_from(*plan_.common));
}

// Called once the rows are frozen.
void PrimarySession::begin_with_rows() {
  const RowAnswers& rows = *answerer_->rows();
  const History& history = rows.position().history;
  if (history.empty() || history.back().id != lineage_) return close("the roles have changed");
  // A row with a greater stamp is written after the freeze, so the log brings it.
  if (!lacks_base_) whole_rows_ = std::make_unique<WholeRows>(log_, rows_.latest_stamp());
  copied_ = begin_->copy = true;
  begin_->marks = rows.marks();
  reader_ = std::make_unique<LogReader>(log_, rows.position().offset);
  begin_to_stream();
}

void PrimarySession::begin_to_stream() {
  begin_->history = log_.position().history;
  begin_->log_offset = reader_->offset();
  log_out_.emplace(begin_->log_offset, options_.stream);
  state_ = begin_->copy ? State::kCopying : State::kStreaming;
  control_due_ = 0;
}

// --- comparing -----------------------------------------------------------------------------------

void PrimarySession::on(const Ask& message, TimeMs now) {
  if (message.session != session_) return;
  last_heard_ = now;
  if (!answerer_ || answerer_->round() != message.round) return;
  compare_.reset();  // it has come
  compare_due_ = UINT64_MAX;
  if (state_ == State::kDiscarding) control_due_ = UINT64_MAX;
  const Status accepted = answerer_->accept(message.piece);
  if (!accepted.ok()) close(std::string(accepted.message()));
}

void PrimarySession::on(const ReplyAck& message, TimeMs now) {
  if (message.session != session_) return;
  last_heard_ = now;
  if (answerer_ && answerer_->round() == message.round) {
    answerer_->acknowledged(message.received, now);
  }
}

void PrimarySession::answered(const Result<std::string>& result, TimeMs now) {
  if (state_ == State::kClosed || !answerer_) return;
  const bool was_frozen = answerer_->rows() != nullptr;
  if (checking() && !was_frozen && !result.ok()) return end_check({true, 0}, now);
  const Status worked = answerer_->worked(result, now);
  if (!worked.ok()) return close(std::string(worked.message()));
  if (was_frozen || answerer_->rows() == nullptr) return;
  if (answerer_->round() == kCopyRound) return begin_with_rows();
  if (!checking()) return;
  const RowAnswers& rows = *answerer_->rows();
  check_ = {now, rows.position().offset, rows.marks().clock};
  compare_ = Compare{session_, answerer_->round(), check_.offset, rows.marks()};
  compare_due_ = now;
}

// To be called while a comparison may have come further.
void PrimarySession::follow_comparison(TimeMs now) {
  if (!answerer_ || !answerer_->end()) return;
  const ComparisonAnswerer::End end = *answerer_->end();
  if (state_ == State::kDiscarding) {
    begin();
  } else if (checking()) {
    end_check(end, now);
  }
}

void PrimarySession::begin_check(TimeMs now) {
  if (now < check_at_ || state_ != State::kStreaming || !ack_.following) return;
  if (answerer_ && !answerer_->end()) return;
  check_at_ = UINT64_MAX;
  check_ended_ = false;
  answerer_.emplace(++last_round_, rows_.answers(RowSender::kPeer),
                    /*waits_for_asker=*/false, options_.compare_rate, options_.stream);
}

void PrimarySession::end_check(const ComparisonAnswerer::End& end, TimeMs now) {
  check_ended_ = true;
  compare_.reset();
  compare_due_ = UINT64_MAX;
  check_at_ = now + (end.missed ? std::min(options_.check_interval_ms, options_.stream.retry_ms)
                                : options_.check_interval_ms);
  if (end.missed) {
    if (!answerer_->end()) answerer_.reset();  // its rows could not be frozen
    return;
  }
  whole_rows_.reset();
  mended_rows_ += end.differences;
  if (end.differences == 0) proof_ = check_;
}

// --- following -----------------------------------------------------------------------------------

void PrimarySession::on(const ReplicaAck& message, TimeMs now) {
  if (message.session != session_) return;
  last_heard_ = now;
  if (!log_out_) return;
  begun_ = true;
  control_due_ = UINT64_MAX;
  log_out_->acknowledged(message.log_received, now);
  // Acknowledgements may come out of order; within a session they only grow.
  if (message.following < ack_.following || message.acknowledged > message.applied) return;
  if (message.applied > log_.offset() || message.synced > message.applied) return;
  note_progress(message, now);
  ack_.log_received = std::max(ack_.log_received, message.log_received);
  ack_.synced = std::max(ack_.synced, message.synced);
  const bool has_applied_more = message.applied > ack_.applied || !ack_.following;
  ack_.following = message.following;
  ack_.applied = std::max(ack_.applied, message.applied);
  ack_.acknowledged = std::max(ack_.acknowledged, message.acknowledged);
  // A replica begins to recover within a session if another node had forgotten it.
  if (message.promise.term >= ack_.promise.term) ack_.promise = message.promise;
  if (!ack_.following) return;
  if (has_applied_more) {
    reader_->note_applied(ack_.applied);
    unapplied_since_.reset();
  }
  state_ = State::kStreaming;
  if (options_.check_interval_ms == 0) return whole_rows_.reset();
  if (check_at_ == UINT64_MAX && check_ended_) check_at_ = now;
}

void PrimarySession::note_progress(const ReplicaAck& message, TimeMs now) {
  // A record is stored in one commit and one sync, which report nothing until they end. So the replica
  // gets time by the record's size, at a rate far below that of a sound node.
  constexpr uint64_t kMinStoredBytesPerMs = 256;
  // A replica whose sync hangs goes on to receive and apply later records. That is no progress.
  const bool awaits_sync = ack_.acknowledged < ack_.applied;
  const bool has_more = message.log_received > ack_.log_received || message.applied > ack_.applied;
  const bool has_advanced = message.acknowledged > ack_.acknowledged || (has_more && !awaits_sync);
  if (!message.following || !has_advanced) return;
  const uint64_t received = std::min(message.log_received, log_.offset());
  const uint64_t unstored = received - std::min(received, message.acknowledged);
  progress_until_ = now + unstored / kMinStoredBytesPerMs;
}

// A replica that stores a record still sends its heartbeats.
TimeMs PrimarySession::progress_until() const {
  return std::min(progress_until_, last_heard_ + options_.heartbeat_ms);
}

// The steps of a spool wait for the slowest replica, and their key is locked meanwhile. A replica that
// stands still would gain nothing from that, so it counts as having applied all.
void PrimarySession::stop_pacing_if_stalled(TimeMs now) {
  constexpr TimeMs kMaxStallMs = 1000;
  if (!reader_ || !ack_.following || ack_.applied >= log_.offset()) return;
  if (!unapplied_since_) unapplied_since_ = now;
  if (now >= *unapplied_since_ + kMaxStallMs) reader_->note_applied(UINT64_MAX);
}

PrimarySession::Ready PrimarySession::take_ready(TimeMs now) {
  Ready ready;
  stop_pacing_if_stalled(now);
  if (state_ != State::kClosed && now >= last_heard_ + options_.timeout_ms) {
    close("the replica timed out");
  }
  if (session_ != 0 && state_ != State::kClosed && !still_writer()) {
    close("this node is no longer a primary");
  }
  work_on_comparison(now, &ready);
  send_control(now, &ready);
  send_streams(now, &ready);
  if (state_ == State::kClosed) {
    ready.answer.reset();
    ready.send.clear();
    ready.send.push_back(Refused{session_, closed_because_});
    ready.close = true;
  } else if (session_ != 0 && now >= last_sent_ + options_.heartbeat_ms && ready.send.empty()) {
    ready.send.push_back(PrimaryHeartbeat{session_, log_.offset()});
  }
  if (!ready.send.empty()) last_sent_ = now;
  return ready;
}

void PrimarySession::work_on_comparison(TimeMs now, Ready* ready) {
  begin_check(now);
  uint64_t round = 0;
  // The end of one may be the beginning of the next.
  while (state_ != State::kClosed && answerer_ && answerer_->round() != round) {
    round = answerer_->round();
    Result<std::optional<ComparisonAnswerer::Work>> work = answerer_->take_work(now);
    if (!work.ok()) return close(std::string(work.status().message()));
    ready->answer = std::move(*work);
    ready->answer_changes = round != kCopyRound;
    answerer_->collect(session_, now, &ready->send);
    follow_comparison(now);
  }
}

void PrimarySession::send_control(TimeMs now, Ready* ready) {
  if (compare_ && now >= compare_due_) {
    ready->send.push_back(*compare_);
    compare_due_ = now + options_.stream.retry_ms;
  }
  if (now >= sync_due_) {
    const bool is_wanted = session_ != 0 && ack_.synced < sync_to_;
    if (is_wanted) ready->send.push_back(PrimaryHeartbeat{session_, log_.offset(), sync_to_});
    sync_due_ = is_wanted ? now + options_.heartbeat_ms : UINT64_MAX;
  }
  if (now < control_due_) return;
  if (begin_ && !begun_) {
    ready->send.push_back(*begin_);
  } else if (state_ == State::kDiscarding) {
    ready->send.push_back(Discard{session_, log_.position().history, plan_.common});
  }
  control_due_ = now + options_.stream.retry_ms;
}

void PrimarySession::fill_log() {
  // Until the rows of a check are frozen, nothing beyond that moment may be sent.
  if (checking() && answerer_->rows() == nullptr) return;
  const uint64_t log_end = log_.offset();  // writers may go on for ever
  while (log_out_->room() > 0 && reader_->offset() < log_end) {
    Result<std::string> bytes =
        reader_->read(std::min<uint64_t>(log_out_->room(), log_end - reader_->offset()));
    if (!bytes.ok()) return close("the backlog no longer has what the replica needs next");
    if (bytes->empty()) return;
    log_out_->push(std::move(*bytes));
  }
}

void PrimarySession::send_streams(TimeMs now, Ready* ready) {
  if (!log_out_) return;
  fill_log();
  if (state_ == State::kClosed) return;
  std::vector<StreamPiece> pieces;
  log_out_->collect(now, &pieces);
  const uint64_t end = log_.offset();
  for (StreamPiece& piece : pieces) {
    ready->send.push_back(LogData{session_, std::move(piece), end});
  }
}

TimeMs PrimarySession::next_deadline() const {
  if (state_ == State::kClosed) return UINT64_MAX;
  TimeMs deadline = last_heard_ + options_.timeout_ms;
  if (session_ != 0) deadline = std::min(deadline, last_sent_ + options_.heartbeat_ms);
  deadline = std::min({deadline, control_due_, sync_due_});
  if (log_out_) deadline = std::min(deadline, log_out_->next_deadline());
  if (!answerer_ || answerer_->end()) deadline = std::min(deadline, check_at_);
  deadline = std::min(deadline, compare_due_);
  if (answerer_ && !answerer_->working()) deadline = std::min(deadline, answerer_->next_deadline());
  return deadline;
}

}  // namespace syntropy
