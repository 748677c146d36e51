#include "server/cluster/shipping/driver.h"

#include <fmt/format.h>

#include <algorithm>
#include <cassert>
#include <utility>

#include "rpc/publication.h"
#include "server/cluster/replication/term_lineage.h"

namespace syntropy::shipping {
namespace {

template <class Value>
LinkJobOutcome link_outcome(Result<Value> result) {
  return result.ok() ? LinkJobOutcome(*std::move(result)) : LinkJobOutcome(result.status());
}

LinkJobOutcome freeze_records(SnapshotStore& snapshots, std::unique_ptr<SnapshotSource>* source) {
  Result<std::unique_ptr<SnapshotSource>> frozen = snapshots.freeze();
  if (!frozen.ok()) return frozen.status();
  *source = *std::move(frozen);
  return (*source)->position();
}

LinkJobOutcome answer_from(SnapshotSource& source, std::string_view request) {
  Result<std::string> reply = source.answer(request);
  if (!reply.ok()) return reply.status();
  return Parcel{Topic::kSnapshot, *std::move(reply)};
}

}  // namespace

Driver::Driver(const Parts& parts, const Options& options, Events events)
    : store_(parts.store),
      snapshots_(parts.snapshots),
      transport_(parts.transport),
      work_(parts.work),
      random_(parts.random),
      options_(options),
      events_(std::move(events)),
      follower_jobs_(parts.store, parts.snapshots) {
  // Without a replay it reads nothing, and so it can't fail.
  const Status added = store_.log().add_listener(this, /*replays=*/false);
  assert(added.ok());
}

Driver::~Driver() { store_.log().remove_listener(this); }

// From the thread that has committed.
void Driver::applied(const AppliedCommit& commit) {
  if (!is_watching_log_.load(std::memory_order_relaxed)) return;
  if (commit.end >= full_round_at_.load(std::memory_order_relaxed)) return post_pump();
  wake(/*replies=*/0);
}

// Any thread.
void Driver::wake(size_t replies) {
  const auto count = static_cast<int64_t>(replies);
  if (missing_replies_.fetch_sub(count) <= count) post_pump();
}

// Any thread.
void Driver::post_pump() {
  if (is_pump_posted_.exchange(true)) return;
  transport_.post([this] {
    is_pump_posted_.exchange(false);
    pump();
    events_.pumped();
  });
}

void Driver::post_wait(size_t replies, std::function<void()> job) {
  {
    const std::lock_guard lock(posted_waits_mutex_);
    posted_waits_.push_back(std::move(job));
  }
  wake(replies);
}

template <class Outcome, class Take>
std::function<void(Outcome)> Driver::to_loop(const Take& take) {
  return [this, role = role_, take](Outcome outcome) {
    transport_.post([this, role, take, outcome = std::move(outcome)]() mutable {
      if (role != role_) return;
      take(std::move(outcome), transport_.now());
      pump();
      events_.pumped();
    });
  };
}

// --- roles ---------------------------------------------------------------------------------------

void Driver::lead(const Mandate& mandate, HlcStamp known_clock) {
  leave_role();
  primary_.emplace(store_.log(), options_, random_, mandate);
  primary_->set_places(witnesses_, in_other_zones_);
  known_clock_ = known_clock;
  is_watching_log_ = true;
  pump();
}

void Driver::follow(const NodeId& primary) {
  leave_role();
  replica_.emplace(store_, options_, random_, promise_, /*has_primary=*/static_cast<bool>(primary));
  upstream_node_ = primary;
  pump();
}

void Driver::stop() {
  leave_role();
  show(transport_.now());
}

void Driver::leave_role() {
  ++role_;
  is_watching_log_ = false;
  while (!downstreams_.empty()) close(downstreams_.begin()->first);
  last_notes_.clear();
  upstream_.close();
  if (replica_) work_.change([this] { (void)follower_jobs_.run(AbandonJob{}); });
  replica_.reset();
  recorder_ = {};
  for (const auto& done : std::exchange(reads_, {})) done(readability());
  if (primary_) {
    // The pump at the end of the round would never come.
    if (missing_replies_.exchange(0) > 0) wake(/*replies=*/0);
    const std::vector<AckTracker::Outcome> outcomes = primary_->resign();
    primary_.reset();
    events_.committed({});
    tell(outcomes);
    // A callback has ended the role, and these waits had their outcomes behind its own.
    for (const auto& [token, done] : std::exchange(waits_, {})) done(false, 0);
  }
  // A callback has begun a role, which the caller of this function overrules.
  if (primary_ || replica_) leave_role();
}

bool Driver::settled() const {
  return leading() || (replica_ && replica_->state() != Replica::State::kDemoting);
}

void Driver::set_places(std::vector<NodeId> witnesses, std::vector<NodeId> in_other_zones) {
  witnesses_ = std::move(witnesses);
  in_other_zones_ = std::move(in_other_zones);
  if (!primary_) return;
  primary_->set_places(witnesses_, in_other_zones_);
  pump();
}

void Driver::set_shard(const Promise& promise, const Leadership& leadership) {
  const bool has_new_promise = std::exchange(promise_, promise) != promise;
  const bool has_new_leadership = leading() && leadership != primary_->leadership();
  if (replica_) replica_->set_promise(promise);
  if (has_new_leadership) primary_->set_leadership(leadership);
  if (has_new_promise || has_new_leadership) pump();
}

void Driver::expect_config(const ShardConfig& config) {
  if (!primary_) return;
  primary_->expect_config(config);
  pump();
}

// --- the bus -------------------------------------------------------------------------------------

bool Driver::on_open(StreamId stream, const Remote& remote, uint8_t purpose, std::string refusal) {
  if (stream == upstream_.id()) {
    replica_->connected(transport_.now());
  } else {
    if (remote.outbound || purpose != kLogStream || !primary_) return false;
    downstreams_.emplace(stream, Downstream{StreamPipe(transport_, stream)});
    primary_->connected(stream, remote.id, std::move(refusal), transport_.now());
  }
  pump();
  return true;
}

Status Driver::on_frame(StreamId stream, uint8_t type, std::string_view payload) {
  totals_.input_bytes += payload.size();
  const Result<Message> message = decode_message(type, payload);
  if (!message.ok()) return message.status();
  if (stream == upstream_.id()) {
    replica_->step(*message, transport_.now());
  } else if (primary_) {
    primary_->step(stream, *message, transport_.now());
  }
  pump();
  return {};
}

void Driver::on_writable(StreamId /*stream*/) { pump(); }

void Driver::on_closed(StreamId stream) {
  if (stream == upstream_.id()) {
    upstream_.forget();
    replica_->disconnected(transport_.now());
  } else if (const auto at = downstreams_.find(stream); at != downstreams_.end()) {
    // The entry stays until flush(), which may be what has led here.
    at->second.pipe.forget();
    primary_->disconnected(stream);
  }
  pump();
}

Status Driver::on_witness_ack(const NodeId& from, std::string_view payload) {
  if (!primary_) return {};
  const Status taken = primary_->on_witness_ack(from, payload, transport_.now());
  pump();
  return taken;
}

void Driver::drop(const NodeId& node) {
  if (primary_) primary_->drop(node);
  if (replica_ && node == upstream_node_) replica_->disconnected(transport_.now());
  last_notes_.erase(node);
  pump();
}

void Driver::distrust_store() {
  if (!replica_) return;
  replica_->distrust_store(transport_.now());
  pump();
}

void Driver::close(StreamId stream) {
  auto closing = downstreams_.extract(stream);
  if (!closing) return;
  closing.mapped().pipe.close();
  release_snapshot(closing.mapped());
}

void Driver::flush(TimeMs now) {
  // The cores notice a peer that is silent. This is for one that talks, and doesn't read.
  const auto is_stuck = [&](StreamPipe& pipe) {
    return !pipe.flush(now, &totals_.output_bytes) &&
           now >= pipe.deadline(kNever, options_.timeout_ms);
  };
  if (is_stuck(upstream_)) {
    replica_->disconnected(now);
    is_pump_wanted_ = true;
  }
  std::vector<StreamId> ended;
  for (auto& [stream, replica] : downstreams_) {
    if (is_stuck(replica.pipe) || replica.pipe.id() == 0) ended.push_back(stream);
  }
  for (const StreamId stream : ended) {
    primary_->disconnected(stream);
    close(stream);
    is_pump_wanted_ = true;
  }
}

// --- the cores' work -----------------------------------------------------------------------------

void Driver::pump() {
  is_pump_wanted_ = true;
  if (std::exchange(is_pumping_, true)) return;
  const TimeMs now = transport_.now();
  while (std::exchange(is_pump_wanted_, false)) {
    // First, so that the pump sees each commit and each wait that has not woken the loop again.
    missing_replies_.exchange(0);
    for (const std::function<void()>& job : take_posted_waits()) job();
    is_pump_wanted_ = false;
    if (primary_) {
      Primary::Ready ready = primary_->take_ready(now);
      missing_replies_ += static_cast<int64_t>(primary_->missing_replies());
      full_round_at_.store(primary_->full_round_at(), std::memory_order_relaxed);
      carry_out(std::move(ready), now);
    } else if (replica_) {
      carry_out(replica_->take_ready(now), now);
    }
  }
  is_pumping_ = false;
  if (settled() && recorder_.is_due(store_.state().committed, now)) record_commit_point();
  show(now);
}

std::vector<std::function<void()>> Driver::take_posted_waits() {
  const std::lock_guard lock(posted_waits_mutex_);
  return std::exchange(posted_waits_, {});
}

void Driver::record_commit_point() {
  const auto done = to_loop<Status>([this](const Status& recorded, TimeMs now) {
    recorder_.recorded(recorded.ok() ? kNever : now + options_.retry_ms);
  });
  work_.change([this, done] { done(store_.log().sync_committed()); });
}

void Driver::carry_out(Primary::Ready ready, TimeMs now) {
  totals_.full_syncs += ready.copied;
  totals_.partial_syncs += ready.continued;
  bool is_shipping = false;
  for (Primary::LinkReady& link : ready.links) {
    Downstream& replica = downstreams_.at(link.link);
    for (const Message& message : link.work.send) replica.pipe.push(message);
    is_shipping = is_shipping || !link.work.send.empty();
    if (!link.uses_snapshot) release_snapshot(replica);
    if (link.work.job) run(link.link, replica, std::move(*link.work.job));
    if (link.work.fingerprint) take_fingerprint(link.link);
    for (const std::string& note : link.work.notes) {
      if (std::exchange(last_notes_[link.node], note) != note)
        events_.note(NoteLevel::kInfo, fmt::format("replica {} {}", events_.name(link.node), note));
    }
  }
  for (const LinkId link : ready.close) close(link);
  if (ready.promote) promote(*ready.promote);
  const uint64_t role = role_;
  if (is_shipping) events_.shipping();
  // The replicas have the longer way, so their bytes leave before the own sync is asked for.
  flush(now);
  if (ready.sync && role == role_) {
    work_.when_synced(
        to_loop<Status>([this](const Status& synced, TimeMs at) { primary_->synced(synced, at); }));
  }
  for (auto& [node, mark] : ready.witness_marks)
    transport_.send(events_.locate(node), kWitnessMarkType, std::move(mark));
  // Each of these may begin another role.
  if (ready.commit_point && role == role_) events_.committed(*ready.commit_point);
  if (role == role_) tell(ready.outcomes);
  if (ready.is_promoted && role == role_) events_.settled();
}

void Driver::carry_out(Replica::Ready ready, TimeMs now) {
  if (ready.has_equal_rows) store_.note_equal_rows();
  // The trees may be as wrong as the rows, so the snapshot that follows must not rely on them.
  if (ready.has_other_rows) snapshots_.suspect_damage();
  if (ready.has_failed_check) ++totals_.failed_checks;
  if (ready.disconnect) upstream_.close();
  if (ready.connect) {
    upstream_.open(events_.locate(upstream_node_), kLogStream);
    if (upstream_.id() == 0) {
      replica_->disconnected(now);
      is_pump_wanted_ = true;
    }
  }
  for (const Message& message : ready.send) upstream_.push(message);
  flush(now);
  if (ready.job) run(std::move(*ready.job));
  for (const auto& [level, note] : ready.notes) events_.note(level, note);
  // Each of these may begin another role.
  const uint64_t role = role_;
  for (const Readability outcome : ready.reads) {
    if (role != role_) return;
    const std::function<void(Readability)> done = std::move(reads_.front());
    reads_.pop_front();
    done(outcome);
  }
  if (ready.is_demoted && role == role_) events_.settled();
}

void Driver::promote(const LineageId& lineage) {
  const auto done = to_loop<Status>([this](const Status& promoted, TimeMs now) {
    if (!promoted.ok()) {
      events_.note(NoteLevel::kWarning,
                   fmt::format("this node can't become the primary yet: {}", promoted.message()));
    }
    primary_->promoted(promoted, now);
  });
  work_.change([this, lineage, clock = known_clock_, done] {
    // An install may have begun since the election.
    if (store_.state().is_installing && !is_reset(lineage))
      return done(Status::unavailable("it has only a part of a copy"));
    const Status led = store_.lead(lineage, clock);
    recover_if_degraded();
    done(led);
  });
}

void Driver::run(StreamId stream, Downstream& replica, LinkJob job) {
  const auto done = to_loop<LinkJobOutcome>([this, stream](LinkJobOutcome outcome, TimeMs now) {
    primary_->finished(stream, std::move(outcome), now);
  });
  if (const auto* const read = std::get_if<ReadLogJob>(&job)) {
    work_.read([this, part = *read, done] {
      done(link_outcome(store_.log().read(part.offset, part.max_bytes, ReadTier::kDisk)));
    });
  } else if (std::holds_alternative<FreezeJob>(job)) {
    replica.snapshot = std::make_shared<std::unique_ptr<SnapshotSource>>();
    work_.change([this, source = replica.snapshot, done] {
      done(freeze_records(snapshots_, source.get()));
    });
  } else if (Parcel& request = std::get<AnswerJob>(job).request;
             request.topic == Topic::kSnapshot) {
    work_.read([source = replica.snapshot, bytes = std::move(request.bytes), done] {
      done(answer_from(**source, bytes));
    });
  } else {
    work_.change([this, batch = std::move(request.bytes), done] {
      const Status kept = store_.set_aside(batch);
      done(kept.ok() ? LinkJobOutcome(Parcel{Topic::kTail}) : LinkJobOutcome(kept));
    });
  }
}

void Driver::take_fingerprint(StreamId stream) {
  const auto done =
      to_loop<Fingerprint>([this, stream](const Fingerprint& fingerprint, TimeMs now) {
        primary_->fingerprinted(stream, fingerprint, now);
      });
  work_.read([this, done] { done(store_.fingerprint()); });
}

// To drop the frozen records may take long, so a lane does it.
void Driver::release_snapshot(Downstream& replica) {
  if (replica.snapshot) work_.read([source = std::exchange(replica.snapshot, nullptr)] {});
}

void Driver::run(ReplicaJob job) {
  const auto done = to_loop<JobOutcome>(
      [this](const JobOutcome& outcome, TimeMs now) { replica_->finished(outcome, now); });
  work_.change([this, job = std::move(job), done] {
    JobOutcome outcome = follower_jobs_.run(job);
    if (std::holds_alternative<AppendJob>(job) && outcome.status.ok())
      return work_.sync_in_job([done](const Status& synced) { done({.status = synced}); });
    recover_if_degraded();
    done(std::move(outcome));
  });
}

// On the lane of changes. No client writes here, so nothing else would have a degraded engine recovered.
void Driver::recover_if_degraded() {
  if (!store_.engine().health().ok()) work_.sync_in_job([](const Status&) {});
}

void Driver::show(TimeMs now) { board_.publish(primary(), replica(), promise_.term, totals_, now); }

TimeMs Driver::next_deadline() const {
  TimeMs deadline =
      std::min(recorder_.next_deadline(), upstream_.deadline(kNever, options_.timeout_ms));
  if (primary_) deadline = std::min(deadline, primary_->next_deadline());
  if (replica_) deadline = std::min(deadline, replica_->next_deadline());
  for (const auto& [stream, replica] : downstreams_)
    deadline = std::min(deadline, replica.pipe.deadline(kNever, options_.timeout_ms));
  return deadline;
}

// --- waits ---------------------------------------------------------------------------------------

void Driver::await(const Copies& copies, TimeMs deadline, std::function<void(bool)> done,
                   bool is_deadline_fixed) {
  const std::optional<AckTracker::Token> token =
      primary_ ? primary_->await(copies, deadline, is_deadline_fixed, transport_.now())
               : std::nullopt;
  if (!token) return done(false);
  waits_.emplace(*token, [done = std::move(done)](bool met, uint64_t) { done(met); });
  pump();
}

void Driver::wait(uint64_t offset, size_t needed, TimeMs deadline,
                  std::function<void(bool, uint64_t)> done) {
  if (!leading()) return done(false, 0);
  waits_.emplace(primary_->wait(offset, needed, deadline), std::move(done));
  pump();
}

void Driver::tell(const std::vector<AckTracker::Outcome>& outcomes) {
  const uint64_t role = role_;
  for (const AckTracker::Outcome& outcome : outcomes) {
    if (role != role_) return;
    waits_.extract(outcome.token).mapped()(outcome.met, outcome.replicas);
  }
}

void Driver::await_last_writes(TimeMs deadline, std::function<void(const LogPoint&)> stopped) {
  pump();  // the waits of the last writes may only have been posted
  if (!leading()) return;
  const LogPosition end = store_.log().position();
  const auto report =
      [point = LogPoint{end.lineage(), end.offset},
       done = to_loop<LogPoint>([stopped = std::move(stopped)](const LogPoint& at, TimeMs) {
         stopped(at);
       })](bool /*met*/) { done(point); };
  const WriteAcks acks = primary_->most_awaited();
  if (acks == WriteAcks::kOne) return report(true);
  await({acks, primary_->mandate().term, end.offset}, deadline, report, /*is_deadline_fixed=*/true);
}

Readability Driver::readability() const {
  const LogState log = store_.state();
  return readability_of(log, log.synced);
}

void Driver::await_read(std::function<void(Readability)> done) {
  if (!replica_) return done(readability());
  reads_.push_back(std::move(done));
  replica_->await_read(transport_.now());
  pump();
}

// --- questions -----------------------------------------------------------------------------------

LogProgress Driver::progress() const {
  return primary_ ? primary_->progress() : LogProgress{.offset = store_.state().end};
}

OwnReplication Driver::own() const {
  const LogPosition position = store_.log().position();
  OwnReplication own;
  own.lineage = position.lineage();
  own.offset = position.offset;
  own.complete = !position.history.empty();
  if (own.complete) own.next_lineage = position.history.back().id;
  own.term = term_of(position);
  // A salvage, or a move to another shard, leaves rows with an empty log that names no term.
  const bool has_rows_without_log = own.complete && own.term == 0 && own.offset == 0;
  own.owes = store_.state().is_installing || has_rows_without_log;
  return own;
}

}  // namespace syntropy::shipping
