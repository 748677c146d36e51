#include "server/cluster/shipping/replica_link.h"

#include <fmt/format.h>

#include <algorithm>
#include <cassert>
#include <utility>

namespace syntropy::shipping {
namespace {

// To close a stream drops what is queued on it, and so the reason for a refusal.
constexpr TimeMs kLingerMs = 1000;
// A commit is stored in one append and one sync, which report nothing until they end. So a replica gets time by the
// commit's size, at a rate far below that of a sound disk.
constexpr uint64_t kMinStoredBytesPerMs = 256;

}  // namespace

void ReplicaLink::offer() {
  if (state_ != State::kWaiting) return;
  // The hold comes first, or the log could lose its oldest segment right after it was offered.
  hold_ = log_.hold(log_.state().begin, options_.hold_bytes);
  const uint64_t begin = log_.state().begin;
  LogPosition position = log_.position();
  offered_end_ = position.offset;
  state_ = State::kOffered;
  ready_.send.emplace_back(LogOffer{std::move(position), begin});
}

void ReplicaLink::refuse(Refusal reason, std::string detail, TimeMs now) {
  if (state_ == State::kRefused) return;
  state_ = State::kRefused;
  refusal_ = reason;
  due_at_ = now + kLingerMs;
  hold_.reset();
  requests_ = {};
  ready_.notes.push_back("is not served: " + detail);
  ready_.send.emplace_back(Refused{reason, std::move(detail)});
}

void ReplicaLink::refuse_out_of_place(TimeMs now) {
  refuse(Refusal::kOutOfPlace, "the replica has sent a message that is out of place", now);
}

void ReplicaLink::step(const Message& message, TimeMs now) {
  if (state_ == State::kRefused) return;
  heard_at_ = now;
  std::visit(
      [&]<class Kind>(const Kind& kind) {
        if constexpr (requires { this->on(kind, now); }) {
          on(kind, now);
        } else if constexpr (!std::is_same_v<Kind, Heartbeat>) {
          refuse_out_of_place(now);
        }
      },
      message);
}

// --- jobs ----------------------------------------------------------------------------------------

void ReplicaLink::begin_job(LinkJob job) {
  assert(!has_job_);
  has_job_ = true;
  ready_.job = std::move(job);
}

void ReplicaLink::finished(LinkJobOutcome outcome, TimeMs now) {
  assert(has_job_);
  has_job_ = false;
  if (state_ == State::kRefused) return;
  if (auto* const piece = std::get_if<CommitLog::Piece>(&outcome)) {
    send_piece(std::move(*piece), log_.state(), now);
  } else if (auto* const position = std::get_if<LogPosition>(&outcome)) {
    assert(state_ == State::kFreezing);
    state_ = State::kFrozen;
    snapshot_ = std::move(*position);
    hold_->move_to(snapshot_.offset);
    due_at_ = now + options_.snapshot_commit_timeout_ms;
  } else if (const auto* const reply = std::get_if<Parcel>(&outcome)) {
    answered(*reply, now);
  } else {
    job_failed(std::get<Status>(outcome), now);
  }
}

void ReplicaLink::job_failed(const Status& status, TimeMs now) {
  if (state_ != State::kStreaming)
    return refuse(Refusal::kStoreFailed, std::string(status.message()), now);
  if (status.is(StatusCode::kNotFound))
    return refuse(Refusal::kLogIsGone, "the replica has fallen behind the log that is kept", now);
  refuse(Refusal::kLogUnreadable, fmt::format("the log can't be read: {}", status.message()), now);
}

// --- snapshots and tails -------------------------------------------------------------------------

void ReplicaLink::on(const SnapshotRequest&, TimeMs now) {
  if (state_ != State::kOffered || has_job_ || !requests_.empty()) return refuse_out_of_place(now);
  state_ = State::kFreezing;
  due_at_ = kNever;
  begin_job(FreezeJob{});
}

void ReplicaLink::offer_snapshot(const LogState& log, TimeMs now) {
  if (now >= due_at_) due_at_ = kNever;
  // The replica can't take back what it has installed, except by another snapshot. But if the others don't commit
  // the offset, the shard needs this replica for its majority, and it would wait for ever.
  const bool awaits_commit = log.committed <= snapshot_.offset && due_at_ != kNever;
  // The first commit of the segment names its lineage, and with it the term with which the replica is going to vote.
  const bool is_synced = log.synced > snapshot_.offset;
  if (!is_synced || awaits_commit) return;
  state_ = State::kCopying;
  has_copied_ = true;
  due_at_ = kNever;
  ready_.send.emplace_back(SnapshotOffer{snapshot_, log.committed});
}

void ReplicaLink::on(const Piece& piece, TimeMs now) {
  const bool is_expected =
      state_ == State::kCopying || (state_ == State::kOffered && piece.topic == Topic::kTail);
  if (!is_expected || !requests_.add(piece)) refuse_out_of_place(now);
}

void ReplicaLink::answer_next_request(TimeMs now) {
  if (now >= due_at_) due_at_ = kNever;
  if (!has_job_ && due_at_ == kNever && requests_.has_whole())
    begin_job(AnswerJob{requests_.take()});
}

void ReplicaLink::answered(const Parcel& reply, TimeMs now) {
  add_pieces(reply, options_.message_bytes, &ready_.send);
  const uint64_t rate = options_.snapshot_bytes_per_second;
  if (rate == 0) return;
  unpaced_bytes_ += reply.bytes.size();
  const TimeMs pause_ms = unpaced_bytes_ * 1000 / rate;
  if (pause_ms == 0) return;
  unpaced_bytes_ -= pause_ms * rate / 1000;
  due_at_ = now + pause_ms;
}

// --- the log -------------------------------------------------------------------------------------

void ReplicaLink::on(const FollowRequest& request, TimeMs now) {
  const bool is_expected = state_ == State::kOffered || state_ == State::kCopying;
  if (!is_expected || has_job_ || !requests_.empty()) return refuse_out_of_place(now);
  // The replica counts from here on, so this primary doesn't take its word for it.
  const uint64_t offset = request.position.offset;
  if (log_.position().common_offset(request.position) != offset)
    return refuse(Refusal::kNoPrefix, "the replica's log is not a part of the primary's", now);
  state_ = State::kStreaming;
  due_at_ = kNever;
  sent_ = offset;
  ack_ = {offset, offset, request.promise};
  hold_->move_to(offset);
  ready_.notes.push_back(fmt::format(
      "{} offset {}", has_copied_ ? "was compared and follows from" : "continues from", offset));
}

void ReplicaLink::on(const AppendAck& ack, TimeMs now) {
  if (state_ != State::kStreaming || ack.taken > sent_ || ack.synced > ack.taken ||
      ack.taken < ack_.taken || ack.synced < ack_.synced) {
    return refuse_out_of_place(now);
  }
  // A replica whose sync hangs takes no more bytes, so it shows no progress.
  if (ack.taken > ack_.taken || ack.synced > ack_.synced)
    progress_until_ = now + (ack.taken - ack.synced) / kMinStoredBytesPerMs;
  if (ack.synced > ack_.synced) hold_->move_to(ack.synced);
  if (ack_.synced < timed_offset_ && ack.synced >= timed_offset_)
    last_sync_ms_ = now - std::min(now, timed_since_);
  ack_ = ack;
  time_sync(now);
}

// One sync is timed at a time.
void ReplicaLink::time_sync(TimeMs now) {
  if (ack_.synced < timed_offset_) return;
  timed_offset_ = sent_;
  timed_since_ = now;
}

TimeMs ReplicaLink::sync_ms(TimeMs now) const {
  const TimeMs present_ms = ack_.synced < timed_offset_ ? now - std::min(now, timed_since_) : 0;
  return std::max(last_sync_ms_, present_ms);
}

// A replica that stores a long commit still sends its heartbeats.
TimeMs ReplicaLink::progress_until() const {
  return std::min(progress_until_, heard_at_ + options_.heartbeat_ms);
}

void ReplicaLink::send_log(const LogState& log, uint64_t round_end, TimeMs now) {
  const uint64_t limit = std::min(round_end, ack_.taken + options_.window_bytes);
  while (state_ == State::kStreaming && !has_job_ && sent_ < limit) {
    const size_t max_bytes = std::min<uint64_t>(options_.message_bytes, limit - sent_);
    Result<CommitLog::Piece> piece = log_.read(sent_, max_bytes, ReadTier::kMemory);
    if (piece.ok()) {
      send_piece(*std::move(piece), log, now);
    } else if (piece.status().is(StatusCode::kIncomplete)) {
      begin_job(ReadLogJob{sent_, max_bytes});
    } else {
      job_failed(piece.status(), now);
    }
  }
}

void ReplicaLink::send_piece(CommitLog::Piece piece, const LogState& log, TimeMs now) {
  assert(state_ == State::kStreaming);
  // The store has restarted its log there while it was alone, which no follower can repeat.
  if (piece.offset != sent_ || piece.bytes.empty())
    return refuse(Refusal::kLogUnreadable, "the log has a gap where the replica would go on", now);
  sent_ += piece.bytes.size();
  assert(sent_ <= log.end);
  time_sync(now);
  sent_committed_ = log.committed;
  due_at_ = kNever;
  ready_.send.emplace_back(Append{piece.offset, log.end, log.committed, std::move(piece.bytes)});
}

// A client that writes again at once takes the commit point along, so it costs no message for each request.
void ReplicaLink::send_commit_point(const LogState& log, TimeMs now) {
  if (sent_committed_ == log.committed) return;
  if (due_at_ == kNever) due_at_ = sent_committed_ ? now + options_.commit_delay_ms : now;
  if (now < due_at_) return;
  sent_committed_ = log.committed;
  due_at_ = kNever;
  ready_.send.emplace_back(Append{sent_, log.end, log.committed});
}

// --- equal rows ----------------------------------------------------------------------------------

// The fingerprint is no job of the link, because the log must go on meanwhile.
void ReplicaLink::on(const CheckRequest&, TimeMs now) {
  if (state_ != State::kStreaming || is_fingerprinting_) return refuse_out_of_place(now);
  ready_.fingerprint = is_fingerprinting_ = true;
}

void ReplicaLink::fingerprinted(const Fingerprint& fingerprint) {
  assert(is_fingerprinting_);
  is_fingerprinting_ = false;
  if (state_ == State::kStreaming) ready_.send.emplace_back(fingerprint);
}

void ReplicaLink::on(const CheckPassed&, TimeMs now) {
  if (state_ != State::kStreaming) return refuse_out_of_place(now);
  equal_at_ = now;
}

// --- results -------------------------------------------------------------------------------------

ReplicaLink::Ready ReplicaLink::take_ready(const LogState& log, uint64_t round_end, TimeMs now) {
  if (now >= heard_at_ + options_.timeout_ms)
    refuse(Refusal::kTimedOut, "the replica has timed out", now);
  switch (state_) {
    case State::kOffered:
    case State::kCopying:
      answer_next_request(now);
      break;
    case State::kFrozen:
      offer_snapshot(log, now);
      break;
    case State::kStreaming:
      send_log(log, round_end, now);
      if (state_ == State::kStreaming) send_commit_point(log, now);
      break;
    case State::kWaiting:
    case State::kFreezing:
    case State::kRefused:
      break;
  }
  if (state_ != State::kRefused && ready_.send.empty() && now >= sent_at_ + options_.heartbeat_ms)
    ready_.send.emplace_back(Heartbeat{});
  if (!ready_.send.empty()) sent_at_ = now;
  return std::exchange(ready_, {});
}

TimeMs ReplicaLink::next_deadline() const {
  if (state_ == State::kRefused) return due_at_;
  return std::min({due_at_, heard_at_ + options_.timeout_ms, sent_at_ + options_.heartbeat_ms});
}

ReplicationStatus::Replica ReplicaLink::status(TimeMs now) const {
  using Shown = ReplicationStatus::Replica::State;
  ReplicationStatus::Replica replica;
  replica.id = node_;
  if (uses_snapshot()) replica.state = Shown::kSyncing;
  if (state_ == State::kStreaming) replica.state = Shown::kOnline;
  replica.offset = ack_.synced;
  if (equal_at_) replica.equal_ms = now - std::min(now, *equal_at_);
  replica.lag_ms = now - std::min(now, heard_at_);
  replica.caught_up = has_caught_up();
  return replica;
}

}  // namespace syntropy::shipping
