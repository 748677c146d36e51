#include "server/cluster/replication/replication_driver.h"

#include <algorithm>
#include <cassert>

#include "rpc/publication.h"
#include "server/cluster/replication/term_lineage.h"
#include "server/system/logger.h"
#include "storage/base/slot_ranges.h"
#include "storage/upkeep/discard.h"

namespace syntropy {
namespace {

constexpr TimeMs kRoleRetryMs = 500;
constexpr TimeMs kLastWritesMs = 2000;  // less than half of a manual failover's time
constexpr TimeMs kLingerMs = 1000;  // of a stream whose replica was refused
constexpr TimeMs kUnservedLogMs = 60'000;

}  // namespace

ReplicationDriver::ReplicationDriver(Keyspace& keyspace, RowTrees& trees, Transport& transport,
                                     StoreWork& work, Random& random, const Options& options,
                                     Events events)
    : keyspace_(keyspace),
      transport_(transport),
      work_(work),
      random_(random),
      options_(options),
      events_(std::move(events)),
      applier_(keyspace),
      rows_(keyspace, trees, applier_),
      purger_(keyspace, trees, applier_, work,
              {.post = [this](std::function<void()> job) { transport_.post(std::move(job)); },
               .foreign = [this] { return rows_.foreign(); },
               .leaving = events_.leaving,
               .done = [this] { events_.pumped(); }}) {
  purger_.set_options(options.purger);
  keyspace_.listeners().add(this);
}

ReplicationDriver::~ReplicationDriver() { keyspace_.listeners().remove(this); }

// From any thread.
void ReplicationDriver::log_moved() {
  if (!watches_log_.load(std::memory_order_relaxed) || is_pump_due_.exchange(true)) return;
  transport_.post([this] {
    // First, so that the pump sees each commit that has not posted another one.
    is_pump_due_.exchange(false);
    pump(transport_.now());
    events_.pumped();
  });
}

// --- roles ---------------------------------------------------------------------------------------

void ReplicationDriver::lead(HlcStamp lost_clock, Term term, bool is_reset) {
  assert(term != 0);
  leave_role();
  lineage_term_ = term;
  watches_log_ = true;
  lost_clock_ = lost_clock;
  is_reset_ = is_reset;
  primary_ = NodeId();
  change_role();
}

void ReplicationDriver::follow(const NodeId& primary, LogApplier::Keep keep) {
  leave_role();
  primary_ = primary;
  keep_ = keep;
  empty_first_ = empty_first_ || keep == LogApplier::Keep::kNothing;
  change_role();
}

void ReplicationDriver::empty_store() { follow(NodeId(), LogApplier::Keep::kNothing); }

void ReplicationDriver::stop() {
  leave_role();
  role_serial_ = ++serial_;
  role_retry_at_ = Transport::kNoAlarm;
}

void ReplicationDriver::leave_role() {
  settled_ = false;
  known_commit_.flush(transport_.now());
  purger_.stop(transport_.now());
  for (auto& [stream, replica] : replicas_) {
    acks_.tracker.remove(stream);
    syncs_.tracker.remove(stream);
    replica.pipe.close();
  }
  replicas_.clear();
  witnesses_.forget_acks();
  lineage_term_ = sync_to_ = 0;
  watches_log_ = is_syncing_ = false;
  sync_retry_at_ = Transport::kNoAlarm;
  acks_.tracker.fail_all();
  syncs_.tracker.fail_all();
  leadership_ = {};
  set_commit_point({});
  tell_outcomes();
  upstream_.pipe.close();
  upstream_.session.reset();
  upstream_.followed_at = 0;
}

void ReplicationDriver::change_role() {
  role_serial_ = ++serial_;
  role_retry_at_ = Transport::kNoAlarm;
  const LineageId lineage =
      leads() ? make_lineage(LineageId::random(random_), lineage_term_, is_reset_) : LineageId();
  work_.change([this, serial = role_serial_, lineage, keep = keep_, empty = empty_first_,
                lost_clock = lost_clock_] {
    // Nobody writes while rows are discarded.
    Status done;
    if (!lineage || empty) done = applier_.stop_writing(empty ? LogApplier::Keep::kNothing : keep);
    if (done.ok() && empty) done = discard_rows(keyspace_);
    if (done.ok() && lineage) done = begin_lineage(lineage, lost_clock);
    transport_.post(
        [this, serial, done, offset = log().offset()] { role_changed(serial, done, offset); });
    if (done.ok()) work_.when_durable([](const Status&) {});
  });
}

// On the lane of changes.
Status ReplicationDriver::begin_lineage(const LineageId& lineage, HlcStamp lost_clock) {
  // A copy may have begun since the election. The rows of a standalone store are owed to no log, and are whole.
  const std::optional<LogPoint> owed = log().position().owed;
  if (owed && *owed != LogPoint{} && !is_reset(lineage))
    return Status::unavailable("rows are missing");
  const Status begun = applier_.begin_lineage(lineage, lost_clock);
  return begun.ok() ? keyspace_.engine().sync() : begun;
}

void ReplicationDriver::role_changed(uint64_t serial, const Status& result, uint64_t offset) {
  if (serial != role_serial_ || settled_) return;
  if (!result.ok()) {
    logger().error("replication: the role change failed: {}", result.message());
    role_retry_at_ = transport_.now() + kRoleRetryMs;
    return events_.pumped();
  }
  empty_first_ = false;
  if (!leads() && !primary_) return events_.pumped();  // empty_store() begins no role
  settled_ = true;
  inherited_ = synced_ = offset;
  if (!leads() && !is_witness_) begin_following();
  events_.settled();
  pump(transport_.now());
  events_.pumped();
}

void ReplicationDriver::begin_following() {
  upstream_.primary = primary_;
  upstream_.serial = ++serial_;
  upstream_.session = std::make_unique<ReplicaSession>(log(), rows_, SlotRanges::all(),
                                                       options_.replica, random_, transport_.now());
  upstream_.session->set_promise(promise_);
}

void ReplicationDriver::pause_writes(std::function<void(const LogPoint&)> stopped) {
  const auto tell = [this, role = role_serial_, pause = ++pause_serial_,
                     stopped = std::move(stopped)](const LogPoint& point) {
    if (role == role_serial_ && pause == pause_serial_) stopped(point);
  };
  work_.change([this, tell] {
    const Result<LogPoint> paused = applier_.pause_writes();
    if (!paused.ok()) return;
    transport_.post([this, tell, point = *paused] {
      const WriteAcks acks = acks_.tracker.most_awaited();
      if (acks == WriteAcks::kOne) return tell(point);
      await({acks, leadership_.term, point.offset}, transport_.now() + kLastWritesMs,
            [this, tell, point](bool) { transport_.post([tell, point] { tell(point); }); },
            /*is_deadline_fixed=*/true);
      events_.pumped();
    });
  });
}

void ReplicationDriver::resume_writes(std::function<void()> resumed) {
  ++pause_serial_;
  work_.change([this, resumed = std::move(resumed)] {
    applier_.resume_writes();
    transport_.post(resumed);
  });
}

void ReplicationDriver::hold(uint64_t generation, std::function<void()> held) {
  work_.change([this, serial = role_serial_, generation, held = std::move(held)] {
    const Status done = applier_.hold(generation);
    transport_.post([this, serial, done, held] {
      if (done.ok() && serial == role_serial_) held();
    });
  });
}

void ReplicationDriver::release() {
  work_.change([this] { applier_.release(); });
}

// --- streams -------------------------------------------------------------------------------------

bool ReplicationDriver::on_open(StreamId stream, const Remote& remote, uint8_t purpose) {
  if (stream == upstream_.pipe.id() && upstream_.session) {
    upstream_.session->connected(transport_.now());
  } else {
    if (remote.outbound || purpose != kReplicationStream || !leading()) return false;
    serve(stream, remote.id);
  }
  pump(transport_.now());
  return true;
}

bool ReplicationDriver::refuse(StreamId stream, const Remote& remote, uint8_t purpose,
                               std::string why) {
  if (remote.outbound || purpose != kReplicationStream || !leading()) return false;
  Downstream& replica = serve(stream, remote.id);
  replica.unserved = true;
  replica.session->refuse(std::move(why));
  pump(transport_.now());
  return true;
}

ReplicationDriver::Downstream& ReplicationDriver::serve(StreamId stream, const NodeId& node) {
  close_of(node);
  Downstream& replica = replicas_.try_emplace(stream, StreamPipe(transport_, stream)).first->second;
  replica.node = node;
  replica.serial = ++serial_;
  replica.connected_at_offset = log().offset();
  replica.session =
      std::make_unique<PrimarySession>(log(), rows_, options_.primary, transport_.now());
  replica.session->request_sync(sync_to_);
  return replica;
}

Status ReplicationDriver::on_frame(StreamId stream, uint8_t type, std::string_view payload) {
  const TimeMs now = transport_.now();
  input_bytes_ += payload.size();
  if (stream == upstream_.pipe.id() && upstream_.session) {
    Result<PrimaryMessage> message = decode_primary_message(type, payload);
    if (!message.ok()) return message.status();
    upstream_.session->step(*message, now);
  } else if (const auto at = replicas_.find(stream); at != replicas_.end()) {
    Result<ReplicaMessage> message = decode_replica_message(type, payload);
    if (!message.ok()) return message.status();
    Downstream& replica = at->second;
    replica.session->step(*message, now);
    note_ack(stream, replica);
  }
  pump(now);
  return Status();
}

void ReplicationDriver::on_writable(StreamId) { pump(transport_.now()); }

void ReplicationDriver::on_closed(StreamId stream) {
  if (stream == upstream_.pipe.id() && stream != 0) {
    upstream_.pipe.forget();
    if (upstream_.session) upstream_.session->disconnected(transport_.now());
  } else {
    closed_.push_back(stream);
    if (!pumping_) erase_closed();
  }
  pump(transport_.now());
}

void ReplicationDriver::erase_closed() {
  for (const StreamId stream : std::exchange(closed_, {})) erase(stream);
}

void ReplicationDriver::erase(StreamId stream) {
  if (replicas_.erase(stream) == 0) return;
  acks_.tracker.remove(stream);
  syncs_.tracker.remove(stream);
}

void ReplicationDriver::drop(const NodeId& node) {
  close_of(node);
  if (node != primary_ || upstream_.pipe.id() == 0) return;
  upstream_.pipe.close();
  if (upstream_.session) upstream_.session->disconnected(transport_.now());
}

void ReplicationDriver::close_of(const NodeId& node) {
  for (auto& [stream, replica] : replicas_) {
    if (replica.node != node) continue;
    replica.pipe.close();
    closed_.push_back(stream);
  }
  if (!pumping_) erase_closed();
}

// --- the sessions, as far as they come -----------------------------------------------------------

void ReplicationDriver::tick(TimeMs now) {
  if (now >= role_retry_at_) change_role();
  known_commit_.tick(now);
  if (leading()) {
    if (purger_.wants_proof(now) || purger_.wants_step(now)) prove_deaths(now);
    purger_.tick(now);
  }
  acks_.tracker.tick(now);
  syncs_.tracker.tick(now);
  tell_outcomes();
  pump(now);
}

void ReplicationDriver::pump(TimeMs now) {
  if (pumping_ || !settled_) return;
  pumping_ = true;
  std::vector<StreamId> streams;
  for (const auto& [stream, replica] : replicas_) streams.push_back(stream);
  for (const StreamId stream : streams) pump(replicas_.at(stream), now);
  pump_upstream(now);
  sync_own_log(now);
  mark_witnesses(now);
  pumping_ = false;
  erase_closed();
  show();
}

void ReplicationDriver::pump(Downstream& replica, TimeMs now) {
  const TimeMs stuck = replica.pipe.deadline(UINT64_MAX, options_.primary.timeout_ms);
  if (now >= replica.close_at || now >= stuck) {
    closed_.push_back(replica.pipe.id());
    return replica.pipe.close();
  }
  while (replica.pipe.flush(now, &output_bytes_) && replica.close_at == Transport::kNoAlarm) {
    PrimarySession::Ready ready = replica.session->take_ready(now);
    for (const PrimaryMessage& message : ready.send) replica.pipe.push(message);
    if (!ready.send.empty()) events_.shipping();
    if (ready.answer) answer(replica, std::move(*ready.answer), ready.answer_changes);
    if (ready.close) {
      replica.close_at = now + kLingerMs;
      if (!replica.unserved || now >= log_unserved_at_) {
        logger().info("replica {}: {}", events_.name(replica.node),
                      replica.session->closed_because());
        if (replica.unserved) log_unserved_at_ = now + kUnservedLogMs;
      }
    }
    if (ready.send.empty()) break;
  }
  if (const uint64_t mended = replica.session->mended_rows() - replica.mended_rows; mended > 0) {
    replica.mended_rows += mended;
    mended_rows_ += mended;
    logger().warn("replica {} differed in {} rows at the same log offset; they have been repaired",
                  events_.name(replica.node), mended);
  }
  if (replica.session->following() && !std::exchange(replica.counted, true)) {
    const bool copied = replica.session->copied();
    ++(copied ? full_syncs_ : partial_syncs_);
    logger().info("replica {} {} offset {}", events_.name(replica.node),
                  copied ? "was compared and follows from" : "continues from",
                  replica.session->first_offset());
  }
}

// The clock at which the first of the shard's other nodes was last proved equal. UINT64_MAX: there are
// no others. Unset: one of them has no proof.
std::optional<HlcStamp> ReplicationDriver::oldest_proof() const {
  const std::optional<std::vector<NodeId>> others = events_.others_of_shard();
  if (!others) return std::nullopt;
  HlcStamp proved = UINT64_MAX;
  // Who has come, and isn't known to be of the shard yet, waits for its first proof as well.
  for (const auto& [stream, replica] : replicas_) {
    const bool pending = replica.session->state() != PrimarySession::State::kClosed &&
                         replica.session->proof().at == 0;
    if (pending) return std::nullopt;
  }
  for (const NodeId& node : *others) {
    const auto at = std::find_if(replicas_.begin(), replicas_.end(), [&](const auto& replica) {
      return replica.second.node == node && replica.second.session->proof().at != 0;
    });
    if (at == replicas_.end()) return std::nullopt;
    proved = std::min(proved, at->second.session->proof().clock);
  }
  return proved;
}

// What all other nodes of the shard are proved to hold may be purged.
void ReplicationDriver::prove_deaths(TimeMs now) {
  const std::optional<HlcStamp> proved = oldest_proof();
  if (!proved) return purger_.put_off(now);
  purger_.prove(proved == UINT64_MAX ? std::nullopt : proved, now);
}

void ReplicationDriver::await_all_synced(TimeMs deadline, std::function<void(const Status&)> done) {
  const Status away = Status::unavailable("a node of this shard is away, or catches up");
  if (!leading() || !oldest_proof()) return done(away);
  const uint64_t sessions = serial_;
  wait_for_syncs(log().offset(), followers().size(), deadline,
                 [this, sessions, away, done = std::move(done)](bool met, uint64_t) {
                   done(met && sessions == serial_ && oldest_proof() ? Status() : away);
                 });
}

void ReplicationDriver::answer(const Downstream& replica, ComparisonAnswerer::Work work,
                               bool changes) {
  auto job = [this, stream = replica.pipe.id(), serial = replica.serial, work = std::move(work)] {
    const Result<std::string> reply = answer_work(work);
    transport_.post([this, stream, serial, reply] {
      const auto at = replicas_.find(stream);
      if (at == replicas_.end() || at->second.serial != serial) return;
      at->second.session->answered(reply, transport_.now());
      pump(transport_.now());
      events_.pumped();
    });
  };
  if (!changes) return work_.read(std::move(job));
  work_.change([this, job = std::move(job)] {
    job();
    work_.when_durable([](const Status&) {});
  });
}

void ReplicationDriver::pump_upstream(TimeMs now) {
  if (now >= upstream_.pipe.deadline(UINT64_MAX, options_.replica.timeout_ms)) {
    upstream_.pipe.close();
    if (upstream_.session) upstream_.session->disconnected(now);
  }
  while (upstream_.session && upstream_.pipe.flush(now, &output_bytes_)) {
    ReplicaSession& session = *upstream_.session;
    ReplicaSession::Ready ready = session.take_ready(now);
    if (ready.disconnect) upstream_.pipe.close();
    if (ready.connect) {
      upstream_.pipe.open(events_.locate(primary_), kReplicationStream);
      if (upstream_.pipe.id() == 0) session.disconnected(now);
    }
    for (const ReplicaMessage& message : ready.send) upstream_.pipe.push(message);
    if (ready.op) apply(std::move(*ready.op));
    if (ready.sync) sync_upstream(*ready.sync);
    if (session.state() == ReplicaSession::State::kFollowing) upstream_.followed_at = now;
    if (session.refusal() != upstream_.logged_refusal) {
      upstream_.logged_refusal = session.refusal();
      if (!session.refusal().empty()) {
        logger().warn("replication: the primary doesn't serve this replica: {}", session.refusal());
      }
    }
    if (ready.send.empty() && !ready.op) break;
  }
}

void ReplicationDriver::apply(StoreOp op) {
  work_.change([this, serial = upstream_.serial, op = std::move(op)] {
    const StoreOpResult applied = apply_store_op(applier_, op);
    const uint64_t offset = log().offset();
    transport_.post([this, serial, applied] { stored(serial, applied); });
    if (!applied.status.ok()) return;
    if (!op.moves_log()) return work_.when_durable([](const Status&) {});
    work_.when_synced([this, serial, offset, session = op.session](const Status& synced) {
      if (synced.ok()) log_is_durable(serial, session, offset);
    });
  });
}

void ReplicationDriver::sync_upstream(const ReplicaSession::Ready::Sync& sync) {
  work_.when_synced([this, serial = upstream_.serial, sync](const Status& done) {
    transport_.post([this, serial, sync, done] {
      if (upstream_.serial != serial || !upstream_.session) return;
      upstream_.session->synced(sync, done.ok());
      pump(transport_.now());
      events_.pumped();
    });
  });
}

void ReplicationDriver::mark_witnesses(TimeMs now) {
  if (!leads() || witnesses_.empty()) return;
  for (auto& [node, mark] :
       witnesses_.take_marks(log().position(), synced_, progress(), leadership_, now)) {
    transport_.send(events_.locate(node), kWitnessMarkType, std::move(mark));
  }
}

void ReplicationDriver::note_witness_mark() {
  marked_at_ = transport_.now();
  show();
}

Status ReplicationDriver::on_witness_ack(const NodeId& from, std::string_view payload) {
  Status taken = witnesses_.on_ack(from, payload, transport_.now());
  if (!taken.ok() || !leading()) return taken;
  advance_commit_point();
  tell_outcomes();
  pump(transport_.now());
  return {};
}

// One sync at a time: the next one covers all that was written meanwhile.
void ReplicationDriver::sync_own_log(TimeMs now) {
  if (sync_retry_at_ != Transport::kNoAlarm && now < sync_retry_at_) return;
  sync_retry_at_ = Transport::kNoAlarm;
  const uint64_t offset = log().offset();
  if (!leads() || offset <= synced_ || std::exchange(is_syncing_, true)) return;
  work_.when_synced([this, serial = role_serial_, offset](const Status& done) {
    transport_.post([this, serial, offset, done] {
      if (serial != role_serial_) return;
      is_syncing_ = false;
      if (done.ok()) {
        synced_ = offset;
      } else {
        sync_retry_at_ = transport_.now() + kRoleRetryMs;
      }
      advance_commit_point();
      tell_outcomes();
      pump(transport_.now());
      events_.pumped();
    });
  });
}

// From any thread.
void ReplicationDriver::log_is_durable(uint64_t serial, ReplicationSessionId session,
                                       uint64_t offset) {
  transport_.post([this, serial, session, offset] {
    if (upstream_.serial != serial || !upstream_.session) return;
    upstream_.session->acknowledged(session, offset);
    pump(transport_.now());
    events_.pumped();
  });
}

void ReplicationDriver::stored(uint64_t serial, const StoreOpResult& result) {
  if (upstream_.serial != serial || !upstream_.session) return;
  if (result.missed_patch) {
    ++missed_patches_;
    logger().warn("replication: {}; this replica compares its rows", result.status.message());
  }
  upstream_.session->stored(result, transport_.now());
  pump(transport_.now());
  events_.pumped();
}

TimeMs ReplicationDriver::next_deadline() const {
  TimeMs deadline = std::min({role_retry_at_, sync_retry_at_, acks_.tracker.next_deadline(),
                              syncs_.tracker.next_deadline(), known_commit_.next_deadline()});
  if (!settled_) return deadline;
  if (leads()) deadline = std::min({deadline, purger_.next_deadline(), witnesses_.next_deadline()});
  for (const auto& [stream, replica] : replicas_) {
    const TimeMs session = replica.close_at != Transport::kNoAlarm
                               ? replica.close_at
                               : replica.session->next_deadline();
    deadline = std::min(deadline, replica.pipe.deadline(session, options_.primary.timeout_ms));
  }
  if (upstream_.session) {
    deadline = std::min(deadline, upstream_.pipe.deadline(upstream_.session->next_deadline(),
                                                          options_.replica.timeout_ms));
  }
  return deadline;
}

// --- guarantees ----------------------------------------------------------------------------------

void ReplicationDriver::note_ack(StreamId stream, Downstream& replica) {
  const PrimarySession& session = *replica.session;
  if (!session.following()) return;
  acks_.tracker.acknowledged(stream, session.acknowledged(), session.progress_until());
  syncs_.tracker.acknowledged(stream, session.synced());
  advance_commit_point();
  tell_outcomes();
}

void ReplicationDriver::set_shard(const NodeId& self, const Promise& promise,
                                  const Leadership& leadership) {
  self_ = self;
  if (std::exchange(promise_, promise) != promise && upstream_.session) {
    upstream_.session->set_promise(promise);
    pump(transport_.now());
  }
  if (!leading() || leadership == leadership_) return;
  // While a leader has no term, its requests wait on. If it is replaced, a member that has passed
  // them on learns their outcome from the successor, and an error from here would only hide it.
  const bool has_term = !leadership.config.empty();
  if (has_term && std::exchange(awaited_term_, leadership.term) != leadership.term)
    acks_.tracker.fail_commits();
  leadership_ = leadership;
  advance_commit_point();
  tell_outcomes();
  show();
}

void ReplicationDriver::note_leader_commit(const LogMark& commit, TimeMs now) {
  const bool follows = upstream_.session && upstream_.session->state() == ReplicaSession::State::kFollowing;
  if (follows) known_commit_.raise(commit.term, commit.offset, now);
}

void ReplicationDriver::expect_config(const ShardConfig& config) {
  const auto is_new = [this](const NodeId& node) { return !leadership_.config.contains(node); };
  if (leadership_.config.empty() || std::ranges::none_of(config.members, is_new)) return;
  set_shard(self_, promise_, {});
}

void ReplicationDriver::advance_commit_point() {
  const LogProgress present = progress();
  CommitPoint point = commit_point(self_, leadership_, present);
  // The primary's own copy counts only once it is synced.
  if (point.majority) point.majority = std::min(*point.majority, synced_);
  if (point.all) point.all = std::min(*point.all, synced_);
  // A replica that goes away keeps what it has acknowledged.
  point.majority = std::max(point.majority, acks_.tracker.commit_point().majority);
  for (const NodeId& node : in_other_zones_) {
    point.zones =
        std::max(point.zones, std::min(point.majority, counted_offset(node, leadership_, present)));
  }
  if (point != acks_.tracker.commit_point()) set_commit_point(point);
}

void ReplicationDriver::set_commit_point(const CommitPoint& point) {
  acks_.tracker.set_commit_point(point);
  if (point.majority) known_commit_.raise(lineage_term_, *point.majority, transport_.now());
  events_.committed(point);
}

void ReplicationDriver::await(const Copies& copies, TimeMs deadline,
                              std::function<void(bool)> done, bool is_deadline_fixed) {
  if (copies.term != leadership_.term || leadership_.config.empty()) return done(false);
  const bool may_extend = !is_deadline_fixed && deadline != UINT64_MAX;
  const TimeMs stall_timeout_ms = may_extend ? deadline - std::min(deadline, transport_.now()) : 0;
  acks_.callbacks.emplace(acks_.tracker.wait(copies.offset, copies.acks, deadline, stall_timeout_ms),
                          [done = std::move(done)](bool met, uint64_t) { done(met); });
  tell_outcomes();
}

void ReplicationDriver::wait(uint64_t offset, size_t needed, TimeMs deadline,
                             std::function<void(bool, uint64_t)> done) {
  if (!leading()) return done(false, 0);
  acks_.callbacks.emplace(acks_.tracker.wait(offset, needed, deadline), std::move(done));
  tell_outcomes();
}

void ReplicationDriver::wait_for_syncs(uint64_t offset, size_t needed, TimeMs deadline,
                                       std::function<void(bool, uint64_t)> done) {
  if (!leading()) return done(false, 0);
  sync_to_ = std::max(sync_to_, offset);
  for (auto& [stream, replica] : replicas_) replica.session->request_sync(offset);
  syncs_.callbacks.emplace(syncs_.tracker.wait(offset, needed, deadline), std::move(done));
  tell_outcomes();
  pump(transport_.now());
}

bool ReplicationDriver::followed_by(const std::vector<NodeId>& nodes) const {
  return std::all_of(nodes.begin(), nodes.end(), [this](const NodeId& node) {
    return std::any_of(replicas_.begin(), replicas_.end(), [&node](const auto& replica) {
      return replica.second.node == node && replica.second.session->following();
    });
  });
}

void ReplicationDriver::tell_outcomes() {
  for (OffsetWaits* const waits : {&acks_, &syncs_}) {
    for (const AckTracker::Outcome& outcome : waits->tracker.take_outcomes()) {
      const auto wait = waits->callbacks.extract(outcome.token);
      if (wait) wait.mapped()(outcome.met, outcome.replicas);
    }
  }
}

}  // namespace syntropy
