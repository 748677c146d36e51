#include "server/cluster/shipping/replica.h"

#include <fmt/format.h>

#include <algorithm>
#include <cassert>
#include <utility>

namespace syntropy::shipping {
namespace {

constexpr char kPrimaryOutOfPlace[] = "the primary has sent a message that is out of place";

// Whether the same job would fail again on the same log. Other errors are those of a disk that may recover.
bool blames_log(const Status& status) {
  return status.is(StatusCode::kCorruption) || status.is(StatusCode::kInvalidArgument) ||
         status.is(StatusCode::kNotFound);
}

}  // namespace

// --- the stream ----------------------------------------------------------------------------------

void Replica::connected(TimeMs now) {
  if (state_ != State::kConnecting) return;
  state_ = State::kAwaitingOffer;
  heard_at_ = talk_.sent_at = now;
}

void Replica::disconnected(TimeMs now) {
  if (state_ >= State::kConnecting)
    fail("there is no connection to the primary", now, NoteLevel::kInfo);
}

void Replica::fail(std::string reason, TimeMs now, NoteLevel level) {
  assert(state_ >= State::kConnecting);
  note(level, std::move(reason));
  ready_.disconnect = true;
  ready_.send.clear();
  state_ = State::kBackingOff;
  talk_ = {};
  is_job_orphaned_ = job_ != JobKind::kNone;
  backoff_ms_ =
      std::min(std::max(2 * backoff_ms_, options_.backoff_min_ms), options_.backoff_max_ms);
  retry_at_ = now + backoff_ms_ - random_.below(backoff_ms_ / 2 + 1);
}

// A failure that repeats with each attempt is logged once.
void Replica::note(NoteLevel level, std::string text) {
  if (text == last_note_) return;
  last_note_ = text;
  ready_.notes.emplace_back(level, std::move(text));
}

void Replica::step(const Message& message, TimeMs now) {
  if (!is_connected()) return;
  heard_at_ = now;
  std::visit(
      [&]<class Kind>(const Kind& kind) {
        if constexpr (requires { this->on(kind, now); }) {
          on(kind, now);
        } else if constexpr (!std::is_same_v<Kind, Heartbeat>) {
          fail(kPrimaryOutOfPlace, now);
        }
      },
      message);
}

void Replica::on(const Refused& refused, TimeMs now) {
  if (refused.reason == Refusal::kLogUnreadable) has_unusable_log_ = true;
  refusal_ = refused.detail;
  fail("the primary doesn't serve this replica: " + refused.detail, now);
}

// --- getting level -------------------------------------------------------------------------------

void Replica::on(const LogOffer& offer, TimeMs now) {
  if (state_ != State::kAwaitingOffer || talk_.offer) return fail(kPrimaryOutOfPlace, now);
  talk_.offer = offer;
}

void Replica::make_plan(TimeMs now) {
  // A job of an earlier conversation could still move the log.
  assert(state_ == State::kAwaitingOffer && job_ == JobKind::kNone);
  const LogState log = store_.state();
  talk_.plan = make_follow_plan(*talk_.offer, {.position = store_.log().position(),
                                               .state = log,
                                               .promised = promise_.term,
                                               .has_unusable_log = has_unusable_log_});
  switch (talk_.plan.action) {
    case FollowPlan::Action::kRefuseStalePrimary:
      return fail("this replica knows a later term than its primary's", now, NoteLevel::kInfo);
    case FollowPlan::Action::kInstall:
      note(NoteLevel::kInfo,
           fmt::format("this replica compares its data with the primary's, because {}",
                       describe(*talk_.plan.reason)));
      state_ = State::kAwaitingSnapshot;
      ready_.send.emplace_back(SnapshotRequest{});
      return;
    case FollowPlan::Action::kTruncate:
      note(NoteLevel::kInfo, fmt::format("this replica truncates its log from offset {} to {}",
                                         log.end, *talk_.plan.common));
      return set_tail_aside();
    case FollowPlan::Action::kGoOn:
      return enter(State::kSyncing, AppendJob{});
  }
}

void Replica::on(const SnapshotOffer& offer, TimeMs now) {
  if (state_ != State::kAwaitingSnapshot) return fail(kPrimaryOutOfPlace, now);
  // A snapshot of an earlier lineage would lower the term with which this replica votes.
  if (offer.position.history.back() != talk_.offer->position.history.back())
    return fail("the primary has offered a snapshot from before its own term", now);
  talk_.snapshot = offer;
  set_tail_aside();
}

void Replica::set_tail_aside() {
  const History& primary = talk_.offer->position.history;
  // After an install that broke off, the rows that differ are no longer those of the tail.
  if (!talk_.plan.has_tail || tail_is_with_ == primary.back().id) return repair_log();
  SetAsideJob job{.primary = primary, .common = talk_.plan.common};
  if (talk_.snapshot) job.snapshot = talk_.snapshot->position;
  enter(State::kSettingAside, std::move(job));
}

void Replica::repair_log() {
  assert(!talk_.plan.has_tail || tail_is_with_ == talk_.offer->position.history.back().id);
  replay_.reset();
  if (talk_.plan.action == FollowPlan::Action::kTruncate)
    return enter(State::kTruncating, TruncateJob{*talk_.plan.common});
  assert(talk_.plan.action == FollowPlan::Action::kInstall);
  enter(State::kInstalling, InstallJob{*talk_.snapshot});
}

void Replica::enter(State state, ReplicaJob first_job) {
  assert(state > state_ && !talk_.next_job);
  state_ = state;
  talk_.next_job = std::move(first_job);
}

void Replica::on(const Piece& piece, TimeMs now) {
  if (talk_.awaited_replies == 0 || !talk_.replies.add(piece)) return fail(kPrimaryOutOfPlace, now);
  if (piece.is_last) --talk_.awaited_replies;
}

void Replica::exchanged(const JobOutcome& outcome) {
  assert(state_ == State::kSettingAside || state_ == State::kInstalling);
  for (const Parcel& request : outcome.requests)
    add_pieces(request, options_.message_bytes, &ready_.send);
  talk_.awaited_replies += outcome.requests.size();
  talk_.records = outcome.records;
  if (outcome.is_busy) talk_.next_job = ResumeJob{};
  if (!outcome.is_done) return;
  assert(talk_.awaited_replies == 0 && talk_.replies.empty());
  if (state_ == State::kSettingAside) {
    tail_is_with_ = talk_.offer->position.history.back().id;
    return repair_log();
  }
  has_unusable_log_ = false;
  enter(State::kSyncing, AppendJob{});
}

// --- following -----------------------------------------------------------------------------------

void Replica::begin_following() {
  LogPosition position = store_.log().position();
  assert(store_.state().synced == position.offset && !store_.state().is_installing);
  state_ = State::kFollowing;
  talk_.commits = CommitBuffer(position.offset);
  talk_.ack = {.taken = position.offset, .synced = position.offset};
  talk_.sent_ack = {position.offset, position.offset, promise_};
  ready_.send.emplace_back(FollowRequest{std::move(position), promise_, options_.buffer_bytes});
}

void Replica::on(const Append& append, TimeMs now) {
  if (state_ != State::kFollowing || append.offset != talk_.commits.end())
    return fail(kPrimaryOutOfPlace, now);
  if (!talk_.commits.add(append.bytes, append.log_end)) {
    has_unusable_log_ = true;
    return fail("the primary has sent a commit that is damaged or out of place", now);
  }
  refusal_.clear();
  if (talk_.commits.end() == append.log_end) talk_.has_caught_up = true;
  // There is nothing to append, so nothing else would show that the conversation works.
  if (talk_.ack.synced == append.log_end) backoff_ms_ = 0;
  talk_.committed = std::max(talk_.committed, append.committed);
  learn_commit_point();
}

void Replica::learn_commit_point() {
  assert(state_ == State::kFollowing);
  store_.log().set_committed(talk_.committed);
}

void Replica::appended() {
  if (state_ == State::kSyncing) return begin_following();
  // The store has cut the commit point down to its former end.
  learn_commit_point();
  const LogState log = store_.state();
  assert(log.synced > talk_.ack.synced && log.synced <= talk_.commits.end());
  replay_.appended(log, log.synced - talk_.ack.synced, talk_.has_caught_up);
  talk_.ack.synced = log.synced;
  talk_.ack.taken = std::max(talk_.ack.taken, log.synced);
  backoff_ms_ = 0;
  last_note_.clear();
}

void Replica::acknowledge() {
  // All that this replica holds is the beginning of one commit, which may be longer than the window.
  if (job_ != JobKind::kAppend && !talk_.commits.has_commit())
    talk_.ack.taken = talk_.commits.end();
  const AppendAck ack{talk_.ack.taken, talk_.ack.synced, promise_};
  if (ack == talk_.sent_ack) return;
  assert(ack.synced >= talk_.sent_ack.synced && ack.synced <= store_.state().synced);
  talk_.sent_ack = ack;
  ready_.send.emplace_back(ack);
}

// --- equal rows ----------------------------------------------------------------------------------

TimeMs Replica::next_check_at() const {
  if (!talk_.has_caught_up || !talk_.check.is_idle()) return kNever;
  const bool is_new_site = store_.keeps_dead_rows() && dead_rows_ != DeadRowCheck::kPassed;
  if (is_new_site) return talk_.check_retry_ms == 0 ? 0 : talk_.check_at;
  return options_.check_interval_ms != 0 ? talk_.check_at : kNever;
}

void Replica::ask_for_check(TimeMs now) {
  talk_.check.tick(now);
  if (!store_.keeps_dead_rows()) dead_rows_ = DeadRowCheck::kDiffering;
  if (now < next_check_at()) return;
  // A fingerprint holds this replica's appends up, so the replicas of a shard should not make theirs together.
  const TimeMs interval_ms = options_.check_interval_ms;
  talk_.check_at = now + interval_ms - random_.below(interval_ms / 4 + 1);
  talk_.check.ask(now + options_.read_timeout_ms);
  ready_.send.emplace_back(CheckRequest{});
}

// The check has ended without a verdict. Each one holds the replay up, so the pauses between the attempts grow.
void Replica::put_check_off(TimeMs now) {
  const TimeMs max_ms =
      options_.check_interval_ms != 0 ? options_.check_interval_ms : options_.timeout_ms;
  talk_.check_retry_ms = std::min(std::max(2 * talk_.check_retry_ms, options_.retry_ms), max_ms);
  talk_.check_at = now + talk_.check_retry_ms;
}

void Replica::on(const Fingerprint& theirs, TimeMs now) {
  if (state_ != State::kFollowing || !talk_.check.take(theirs))
    return fail(kPrimaryOutOfPlace, now);
  if (talk_.check.is_idle()) put_check_off(now);
}

void Replica::checked(const Fingerprint& own, TimeMs now) {
  const bool is_site = store_.keeps_dead_rows();
  switch (talk_.check.finish(own)) {
    case RootCheck::Verdict::kUnknown:
      return put_check_off(now);
    case RootCheck::Verdict::kEqual:
      if (is_site) dead_rows_ = DeadRowCheck::kPassed;
      talk_.check_retry_ms = 0;
      ready_.has_equal_rows = true;
      ready_.send.emplace_back(CheckPassed{});
      return;
    case RootCheck::Verdict::kDifferent:
      ready_.has_other_rows = has_unusable_log_ = true;
      if (is_site && dead_rows_ == DeadRowCheck::kDiffering) {
        dead_rows_ = DeadRowCheck::kUnchecked;
        return fail(
            "the shard has become a site, so this replica needs the primary's expired and deleted "
            "keys",
            now, NoteLevel::kInfo);
      }
      ready_.has_failed_check = true;
      return fail(
          fmt::format("this replica's rows differ from the primary's at offset {}", own.offset),
          now);
  }
}

void Replica::distrust_store(TimeMs now) {
  has_unusable_log_ = true;
  const bool is_at_install =
      talk_.plan.action == FollowPlan::Action::kInstall && state_ <= State::kInstalling;
  if (is_connected() && !is_at_install) fail("this replica's files are damaged", now);
}

// --- jobs ----------------------------------------------------------------------------------------

void Replica::finished(const JobOutcome& outcome, TimeMs now) {
  const JobKind kind = std::exchange(job_, JobKind::kNone);
  const bool is_orphaned = std::exchange(is_job_orphaned_, false);
  if (kind == JobKind::kExchange) has_exchange_ = outcome.status.ok() && !outcome.is_done;
  // The replay belongs to no conversation.
  if (is_orphaned && kind != JobKind::kReplay) return;
  if (!outcome.status.ok()) return job_failed(kind, outcome.status, now);
  switch (kind) {
    case JobKind::kDemote:
      state_ = has_primary_ ? State::kBackingOff : State::kStandingBy;
      ready_.is_demoted = true;
      return;
    case JobKind::kAppend:
      return appended();
    case JobKind::kReplay:
      return replay_.replayed(outcome.has_no_room ? now + options_.replay_delay_ms : 0);
    case JobKind::kTruncate:
      return enter(State::kSyncing, AppendJob{});
    case JobKind::kExchange:
      return exchanged(outcome);
    case JobKind::kFingerprint:
      return checked(outcome.fingerprint, now);
    case JobKind::kAbandon:
      return;
    case JobKind::kNone:
      break;
  }
  assert(false && "no job was under way");
}

void Replica::job_failed(JobKind kind, const Status& status, TimeMs now) {
  if (kind == JobKind::kDemote) {
    retry_at_ = now + options_.retry_ms;
    return note(NoteLevel::kWarning,
                fmt::format("this node can't become a replica yet: {}", status.message()));
  }
  if (blames_log(status)) has_unusable_log_ = true;
  std::string reason =
      fmt::format("this replica can't take the primary's log: {}", status.message());
  if (kind == JobKind::kReplay) {
    // Each attempt at a damaged log would degrade the engine again, and so fail the install that replaces it.
    replay_.replayed(blames_log(status) ? kNever : now + options_.retry_ms);
    // The log is sound, so the acknowledgements stay true while the replay waits for the disk.
    if (!blames_log(status) || !is_connected()) return note(NoteLevel::kWarning, std::move(reason));
  }
  fail(std::move(reason), now);
}

// Between a plan and its end, the log must stay as the plan has found it.
bool Replica::may_replay() const {
  return state_ == State::kFollowing ||
         (state_ >= State::kBackingOff && state_ <= State::kAwaitingOffer);
}

std::optional<ReplicaJob> Replica::next_job(TimeMs now) {
  const auto begin = [this](JobKind kind, ReplicaJob job) {
    job_ = kind;
    return job;
  };
  switch (state_) {
    case State::kDemoting:
      if (now < retry_at_) return std::nullopt;
      return begin(JobKind::kDemote, DemoteJob{});
    case State::kStandingBy:
    case State::kAwaitingSnapshot:
      return std::nullopt;
    case State::kSettingAside:
    case State::kInstalling:
      if (!talk_.next_job && talk_.replies.has_whole())
        talk_.next_job = ResumeJob{talk_.replies.take()};
      if (!talk_.next_job) return std::nullopt;
      return begin(JobKind::kExchange, *std::exchange(talk_.next_job, std::nullopt));
    case State::kTruncating:
      return begin(JobKind::kTruncate, *std::exchange(talk_.next_job, std::nullopt));
    case State::kSyncing:
      return begin(JobKind::kAppend, *std::exchange(talk_.next_job, std::nullopt));
    case State::kBackingOff:
    case State::kConnecting:
    case State::kAwaitingOffer:
    case State::kFollowing:
      break;
  }
  assert(may_replay());
  if (std::exchange(has_exchange_, false)) return begin(JobKind::kAbandon, AbandonJob{});
  const LogState log = store_.state();
  const bool has_append = talk_.commits.has_commit();
  if (talk_.check.has_reached(log.applied)) return begin(JobKind::kFingerprint, FingerprintJob{});
  // While a check holds the replay, no append waits for the replay.
  const uint64_t batch_bytes = talk_.check.limit(log.applied, options_.replay_bytes);
  if (batch_bytes != 0 && replay_.is_due(log, has_append, now))
    return begin(JobKind::kReplay, ReplayJob{batch_bytes});
  if (!has_append || (batch_bytes != 0 && replay_.delays_append(log))) return std::nullopt;
  return begin(JobKind::kAppend, AppendJob{talk_.commits.take_commits()});
}

// --- results -------------------------------------------------------------------------------------

Replica::Ready Replica::take_ready(TimeMs now) {
  if (is_connected() && now >= heard_at_ + options_.timeout_ms)
    fail("the primary has timed out", now);
  if (state_ == State::kBackingOff && now >= retry_at_) {
    state_ = State::kConnecting;
    ready_.connect = true;
  }
  if (state_ == State::kFollowing) ask_for_check(now);
  if (job_ == JobKind::kNone) {
    if (state_ == State::kAwaitingOffer && talk_.offer && !has_exchange_) make_plan(now);
    ready_.job = next_job(now);
  }
  if (state_ == State::kFollowing) {
    followed_at_ = now;
    acknowledge();
  }
  if (is_connected()) {
    if (ready_.send.empty() && now >= talk_.sent_at + options_.heartbeat_ms)
      ready_.send.emplace_back(Heartbeat{});
    if (!ready_.send.empty()) talk_.sent_at = now;
  }
  if (replay_.next_read_deadline() != kNever)
    replay_.take_reads(store_.state(), /*may_commit=*/is_connected(), now, &ready_.reads);
  return std::exchange(ready_, {});
}

TimeMs Replica::next_deadline() const {
  TimeMs deadline = replay_.next_read_deadline();
  const bool is_idle = job_ == JobKind::kNone;
  if (state_ == State::kBackingOff || (state_ == State::kDemoting && is_idle))
    deadline = std::min(deadline, retry_at_);
  if (is_idle && may_replay() && !talk_.check.holds_replay())
    deadline = std::min(deadline, replay_.next_batch_at());
  deadline = std::min({deadline, next_check_at(), talk_.check.next_deadline()});
  if (!is_connected()) return deadline;
  return std::min(
      {deadline, heard_at_ + options_.timeout_ms, talk_.sent_at + options_.heartbeat_ms});
}

ReplicationStatus::Link Replica::link_status(TimeMs now) const {
  using Shown = ReplicationStatus::Link::State;
  ReplicationStatus::Link link;
  switch (state_) {
    case State::kDemoting:
    case State::kStandingBy:
    case State::kBackingOff:
      link.state = Shown::kConnect;
      break;
    case State::kConnecting:
    case State::kAwaitingOffer:
    case State::kSyncing:
      link.state = Shown::kConnecting;
      break;
    case State::kAwaitingSnapshot:
    case State::kSettingAside:
    case State::kTruncating:
    case State::kInstalling:
      link.state = Shown::kSyncing;
      break;
    case State::kFollowing:
      link.state = Shown::kConnected;
      break;
  }
  link.idle_ms = now - std::min(now, heard_at_);
  link.down_ms = now - std::min(now, followed_at_);
  link.synced_rows = talk_.records;
  link.refusal = refusal_;
  return link;
}

}  // namespace syntropy::shipping
