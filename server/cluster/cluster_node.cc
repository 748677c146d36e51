#include "server/cluster/cluster_node.h"

#include <algorithm>
#include <utility>

#include "membership/lost_data.h"
#include "rpc/codec.h"
#include "server/cluster/holds_keys.h"
#include "server/cluster/joining.h"
#include "server/cluster/make_routing.h"
#include "server/cluster/membership_log.h"
#include "server/cluster/node_name.h"
#include "server/system/logger.h"

namespace syntropy {
namespace {

constexpr TimeMs kStoreRetryMs = 200;
constexpr TimeMs kStrangerLogMs = 1000;
constexpr TimeMs kSecureMs = 5000;  // for replicas to sync what came with a move

Status no_guarantee(std::string_view why) {
  return Status::unavailable(
      std::string(why) +
      ": what the request wrote or read is on this node, and may or may not be on its replicas");
}

void log_replication(shipping::NoteLevel level, const std::string& note) {
  if (level == shipping::NoteLevel::kWarning) return logger().warn("replication: {}", note);
  logger().info("replication: {}", note);
}

}  // namespace

Result<StateStore::Stored> ClusterNode::identity(Engine& engine, Random& random) {
  Result<std::optional<StateStore::Stored>> stored = StateStore(engine).load();
  if (!stored.ok()) return stored.status();
  if (*stored) return std::move(**stored);
  StateStore::Stored fresh;
  fresh.membership.id = NodeId::random(random);
  while (fresh.membership.store == 0) fresh.membership.store = random.next();
  return fresh;
}

ClusterNode::ClusterNode(const Parts& parts, const ClusterNodeOptions& options,
                         const StateStore::Stored& stored)
    : transport_(parts.transport),
      keyspace_(parts.keyspace),
      work_(parts.work),
      clock_(parts.clock),
      random_(parts.random),
      options_(options),
      states_(parts.keyspace.engine()),
      membership_(std::make_unique<Membership>(options.membership, stored.membership, random_,
                                               transport_.now())),
      store_(parts.keyspace, parts.member, &parts.trees),
      snapshots_(parts.keyspace, parts.member, parts.trees),
      replication_({store_, snapshots_, parts.transport, parts.work, parts.random},
                   options.fitted_replication(),
                   {.locate = [this](const NodeId& node) { return locate(node); },
                    .name = [this](const NodeId& node) { return node_name(*membership_, node); },
                    .note = log_replication,
                    .settled = [this] { on_settled(); },
                    .pumped = [this] { report_progress(); },
                    .committed = [this](const CommitPoint& to) { gate().set_commit_point(to); },
                    .shipping = [this] { relay_.send_marks(log(), gate(), true); }}),
      witness_marks_(
          parts.keyspace.engine(), parts.transport, parts.work, parts.random.next(),
          {.promise = [this](const NodeId& shard) { return promise_as_witness(shard); },
           .synced = [this](const NodeId& shard,
                            const LogMark& mark) { membership_->set_witness_mark(shard, mark); },
           .acknowledged =
               [this] {
                 if (is_witness()) replication_.note_witness_mark();
               }}),
      mover_(parts.keyspace, parts.trees, parts.transport, parts.work, parts.clock, parts.random,
             options.mover,
             {.membership = [this]() -> Membership& { return *membership_; },
              .locate = [this](const NodeId& node) { return locate(node); },
              .name = [this](const NodeId& node) { return node_name(*membership_, node); },
              .leading = [this] { return !membership_->primary() && replication_.leading(); },
              .hold = [this](const SlotRanges& slots,
                             auto held) { hold_slots(slots, std::move(held)); },
              .release = [this] { release_slots(); },
              .complete = [this](auto... arguments) { await_shard(std::move(arguments)...); },
              .persist = [this] { return persist_for_move(); },
              .may_be_read = [this](const SlotRanges& slots) { return fence_.may_be_read(slots); },
              .secure = [this](auto done) { secure(std::move(done)); },
              .commit = [this](auto done) { await_commit(std::move(done)); },
              .pumped = [this] { obey_membership(); }}),
      pause_(parts.keyspace, replication_, parts.work, parts.transport,
             {.stopped =
                  [this](const LogPoint& end) {
                    membership_->writes_paused(end.lineage, end.offset, now());
                    obey_membership();
                  },
              .resumed = [this] { if (options_.resume_clients) options_.resume_clients(); },
              .waiting = [this] { rearm(); }}),
      joining_(joining_after_load(stored, *membership_)),
      shard_(membership_->shard()) {
  seeding_.begin(*membership_, options.formation);
}

ClusterNode::~ClusterNode() = default;

Status ClusterNode::start() {
  const TimeMs now = transport_.now();
  membership_->set_wall_ms(clock_.wall_ms());
  const AddressFact before = membership_->address();
  membership_->set_address(options_.address, now);
  Status stored = load_witness_marks();
  if (stored.ok()) stored = store();
  if (!stored.ok()) return stored;
  auto nobody = std::make_shared<Routing>();
  nobody->self = membership_->self();
  nobody->primary = membership_->primary();
  nobody->forwards_requests = options_.formation.shape.is_set();
  nobody->has_copy = false;
  nobody->owner.fill(Routing::kNobody);
  gate().publish(std::move(nobody));
  keyspace_.feeds().set_claim({}, 0);
  if (membership_->primary()) {
    follow(membership_->primary());
  } else if (joining_ == StateStore::Keep::kNothing) {
    empty_store();
  }
  const Status begun = transport_.start(*this);
  if (!begun.ok()) return begun;
  transport_.post([this, before] {
    started_ = true;
    quorum_.begin(transport_.now() + options_.write_acks_timeout_ms);
    duplicates_.start(membership_->self(), before);
    on_alarm(transport_.now());
  });
  return Status();
}

void ClusterNode::stop() {
  transport_.stop();
  started_ = false;  // no callback of a wait that ends below may begin another role
  relay_.stop();
  mover_.stop();
  replication_.stop();
}

void ClusterNode::set_options(const ClusterNodeOptions& options) {
  post([this, options] {
    options_ = options;
    replication_.set_options(options.fitted_replication());
    mover_.set_options(options.mover);
    seeding_.formation().set_options(options.formation);
    membership_->set_options(options.membership, now());
    membership_->set_address(options.address, now());
    routing_due_ = true;
    obey_membership();
  });
}

void ClusterNode::post(std::function<void()> job) { transport_.post(std::move(job)); }

// --- what happens --------------------------------------------------------------------------------

Status ClusterNode::on_message(const Remote& from, uint8_t type, std::string_view payload) {
  if (membership_->yields_to_twin())
    return Status::unavailable("another process has this node's id");
  relay_.note_message(from.id);
  hosts_.note_origin(*membership_, from);
  if (type == kPublicationType || type == kSitesType)
    return options_.listeners.receive(*membership_, transport_, from.id, type, payload);
  refresh(now());
  const Status taken = take_message(from, type, payload);
  obey_membership();
  return taken;
}

Status ClusterNode::take_message(const Remote& from, uint8_t type, std::string_view payload) {
  if (type == kDeclarationType) return unstored_ ? Status() : seeding_.on_message(from, payload);
  if (type == kUsersType) return settings_.on_message(*membership_, from.id, payload);
  if (type == kSuccessionType) return succession_.on_message(*membership_, from.id, payload);
  if (type == kWitnessMarkType || type == kWitnessAckType)
    return take_witness_message(from.id, type, payload);
  Result<Message> message = decode_message(type, payload);
  if (!message.ok()) return message.status();
  if (std::holds_alternative<Meet>(*message) && !seeding_.formation().may_meet(from.id)) return {};
  membership_->step(from.id, *message, from.address.host, now());
  standing_.note_message(*membership_, from.id, *message, now());
  return Status();
}

// A set's witness is a node of its shard. Any other node sends and gets these messages as a witness's host.
Status ClusterNode::take_witness_message(const NodeId& from, uint8_t type,
                                         std::string_view payload) {
  if (type == kWitnessMarkType) {
    if (is_witness() && (from != membership_->primary() || !replication_.settled())) return {};
    return witness_marks_.on_mark(locate(from), membership_->shard_of(from), payload);
  }
  const bool is_hosted = !membership_->place_of(from).is_witness;
  return replication_.on_witness_ack(is_hosted ? witness_id(from, membership_->shard()) : from,
                                     payload);
}

Status ClusterNode::load_witness_marks() {
  for (const ShardState& witness : membership_->hosted_witnesses().states()) {
    if (Status loaded = witness_marks_.load(witness.shard); !loaded.ok()) return loaded;
  }
  if (!is_witness()) return {};
  const Status loaded = witness_marks_.load(shard_);
  if (!loaded.ok() || !membership_->primary() || joining_ != StateStore::Keep::kLog) return loaded;
  return witness_marks_.adopt(shard_, log().position());
}

std::optional<Promise> ClusterNode::promise_as_witness(const NodeId& shard) const {
  if (unstored_) return std::nullopt;
  if (is_witness() && shard && shard == membership_->shard()) return membership_->promise();
  return membership_->is_listening() ? std::nullopt : membership_->hosted_witnesses().promise(shard);
}

OwnReplication ClusterNode::own_replication() const {
  OwnReplication own = replication_.own();
  own.clock = keyspace_.latest_stamp();
  if (!is_witness()) return own;
  const OwnReplication marked = witness_marks_.as_replication(membership_->shard(), own.clock);
  return marked.complete || membership_->primary() ? marked : own;
}

Peer ClusterNode::locate(const NodeId& node) const {
  const bool is_hosted = membership_->is_hosted_witness(node);
  return locate_member(*membership_, is_hosted ? host_of_witness(node, membership_->shard()) : node);
}

void ClusterNode::on_unreachable(const Peer& peer, Unreachable kind, const Status& why) {
  if (seeding_.on_unreachable(peer, kind, why)) return obey_membership();
  if (!peer.id) {
    if (const auto line = meet_log_.note(peer.address, why, now())) logger().warn("{}", *line);
    return;
  }
  if (peer.id == membership_->self()) {
    duplicates_.on_answer(*membership_, peer.address, kind == Unreachable::kItself);
    return obey_membership();
  }
  logger().debug("node {} at {}: {}", peer.id.hex(), to_text(peer.address), why.message());
  if (kind == Unreachable::kOtherVersion) {
    if (const auto line = meet_log_.note_member(node_name(*membership_, peer.id), why, now()))
      logger().warn("{}", *line);
  }
  // Its host is there, and its process isn't.
  if (kind == Unreachable::kRefused) membership_->unreachable(peer.id, now());
  if (kind == Unreachable::kOtherNode) membership_->displaced(peer.id, now());
  obey_membership();
}

void ClusterNode::on_twin(const PeerAddress& address, bool later) {
  if (!duplicates_.on_duplicate(*membership_, address, later)) return;
  membership_->yield_to_twin();
  mover_.leave_role();
  replication_.stop();
  transport_.set_self(membership_->self());  // ends all connections
  obey_membership();
}

void ClusterNode::on_stranger(const PeerAddress& address, const Status& why) {
  if (stranger_logged_at_ && now() < *stranger_logged_at_ + kStrangerLogMs) return;
  stranger_logged_at_ = now();
  logger().warn("cluster-port has refused a connection from {}: {}", to_text(address),
                why.message());
}

void ClusterNode::on_stream_open(StreamId stream, const Remote& remote, uint8_t purpose) {
  // Nor is the wrong process copied from.
  bool taken = !membership_->yields_to_twin();
  std::string refusal = remote.outbound ? std::string() : refusal_of(*membership_, remote.id);
  if (taken && refusal.empty()) {
    taken = relay_.on_open(stream, remote, purpose) ||
            replication_.on_open(stream, remote, purpose) ||
            mover_.on_open(stream, remote, purpose);
  } else if (taken) {
    taken = replication_.on_open(stream, remote, purpose, std::move(refusal));
  }
  if (!taken) transport_.close_stream(stream);
  obey_membership();
}

Status ClusterNode::on_stream_frame(StreamId stream, uint8_t type, std::string_view payload) {
  if (relay_.has(stream)) return relay_.on_frame(stream, type, payload);
  const Status taken = mover_.has(stream) ? mover_.on_frame(stream, type, payload)
                                          : replication_.on_frame(stream, type, payload);
  report_progress();
  return taken;
}

void ClusterNode::on_stream_writable(StreamId stream) {
  if (relay_.has(stream)) return relay_.on_writable(stream);
  if (mover_.has(stream)) {
    mover_.on_writable();
  } else {
    replication_.on_writable(stream);
  }
  rearm();
}

void ClusterNode::on_stream_closed(StreamId stream, const Status& why) {
  logger().debug("a stream was closed: {}", why.message());
  if (relay_.has(stream)) {
    relay_.on_closed(stream);
    return obey_membership();
  }
  if (mover_.has(stream)) {
    mover_.on_closed(stream);
  } else {
    replication_.on_closed(stream);
  }
  report_progress();
}

// After each frame and each job of the log, so it does no more than it must.
void ClusterNode::report_progress() {
  if (started_ && membership_->set_progress(replication_.progress(), now())) {
    return obey_membership();
  }
  relay_.send_marks(log(), gate(), /*is_shipping=*/false);
  rearm();
}

void ClusterNode::on_alarm(TimeMs now) {
  membership_->set_wall_ms(clock_.wall_ms());
  refresh(now);
  hosts_.tend([this] { return member_hosts(*membership_); });
  seeding_.tick(now);
  duplicates_.tick(now);
  set_aside_.look();
  disk_watch_.tick(*membership_, work_.disk_activity(), keyspace_.engine().health(),
                   {pause_.is_paused(), relay_.has_links()}, node_timeout_ms(), now);
  pause_.tick(now);
  if (quorum_.tick(now)) routing_due_ = true;
  if (fence_.take_due(now)) fence_held_slots();
  if (unstored_) membership_->note_mute(now);
  if (membership_->next_deadline() <= now) membership_->tick(now);
  if (replication_.next_deadline() <= now) replication_.tick();
  if (mover_.next_deadline() <= now) mover_.tick(now);
  if (standing_.is_due(now) &&
      standing_.review(*membership_, own_replication(), relay_.can_relay(), node_timeout_ms(), now)) {
    // A stream has no TCP timeout: it would resume long after the cut has ended.
    replication_.drop(membership_->primary());
  }
  obey_membership();
}

void ClusterNode::rearm() {
  TimeMs at = std::min(membership_->next_deadline(), replication_.next_deadline());
  at = std::min({at, pause_.next_deadline(), fence_.next_deadline(), mover_.next_deadline(),
                 duplicates_.next_deadline(), quorum_.next_deadline(), settings_.next_deadline()});
  at = std::min({at, seeding_.formation().next_deadline(), disk_watch_.next_deadline()});
  if (unstored_) at = std::min(at, store_retry_at_);
  transport_.set_alarm(at);
}

// Elections compare offsets, so membership has to know this node's before it hears of one.
void ClusterNode::refresh(TimeMs now) {
  if (const uint64_t lost_ms = clock_watch_.lost_ms(clock_); lost_ms != 0) {
    logger().warn(
        "cluster: the date has jumped ahead by {} ms; the machine may have been suspended, so its "
        "leases end that much earlier",
        lost_ms);
    membership_->lose_time(lost_ms, now);
  }
  OwnReplication own = own_replication();
  own.complete = own.complete && joining_ == StateStore::Keep::kLog;
  const DiskActivity disk = work_.disk_activity();  // a sync that hangs never becomes the last one
  own.sync_ms = disk.waiting_ms >= node_timeout_ms() ? disk.waiting_ms : disk.last_sync_ms;
  membership_->set_replication(own, now);
  const bool has_copy = own.complete && !own.owes && !is_witness();
  if (std::exchange(has_copy_, has_copy) != has_copy) routing_due_ = true;
}

// --- what membership wants done ------------------------------------------------------------------

void ClusterNode::obey_membership() {
  if (!started_) return;
  const TimeMs at = now();
  while (true) {
    membership_->set_progress(replication_.progress(), at);
    membership_->take_ready(ready_);
    if (!ready_.empty() || (unstored_ && at >= store_retry_at_)) {
      obey(ready_, at);
    } else if (unstored_ || !obey_group(at)) {
      break;
    }
  }
  if (unstored_) replication_.expect_config(membership_->group().leadership().config);
  if (unstored_ && quorum_.lose_lease(membership_->self(), at + options_.write_acks_timeout_ms))
    routing_due_ = true;
  lead_if_due();
  const bool has_settled = membership_->custodian().is_settled();
  if (!std::exchange(has_settled_slots_, has_settled) && has_settled) wake_mover();
  if (relay_.review(*membership_, node_timeout_ms())) routing_due_ = true;
  if (settings_.review(*membership_, options_.formation.shape.is_set(), node_timeout_ms()))
    routing_due_ = true;
  succession_.review(*membership_, replication_.progress());
  const bool has_lease = !unstored_ && settings_.is_current();
  gate().set_lease_until(lease_end(has_lease ? membership_->group().lease_until() : 0));
  publish();
  publish_lease(at);
  relay_.send_marks(log(), gate(), /*is_shipping=*/false);
  rearm();
}

Term ClusterNode::lineage_term() const {
  const shipping::Primary* const primary = replication_.primary();
  return primary != nullptr ? primary->mandate().term : 0;
}

// Each term that this node wins begins a lineage, once the term is stored.
void ClusterNode::lead_if_due() {
  const std::optional<Term> term = membership_->group().lineage_term();
  if (!term || membership_->primary() || unstored_ || *term == lineage_term()) return;
  if (!duplicates_.pending() && !membership_->yields_to_twin()) change_role(NodeId());
}

Status ClusterNode::commit_membership() {
  store_retry_at_ = 0;  // the disk may have recovered since the last attempt
  obey_membership();
  if (!unstored_) return Status();
  return Status::io_error(
      "the change can't be stored: it takes effect only if the disk recovers before a restart");
}

void ClusterNode::obey(const MembershipReady& ready, TimeMs at) {
  for (const SlotMove& move : ready.moves) {
    if (move.from == membership_->self()) fence_.note_lost(move.range, *gate().routing());
  }
  if (ready.follow) joining_ = what_to_keep(*membership_, ready, shard_, joining_, keyspace_.set_aside().entries != 0);
  // A node with an empty disk founds a shard, and may then learn that it was the primary of another one.
  // No member of that one may follow its log, or count the log's term.
  const bool has_foreign_log = shard_ != membership_->shard() && !membership_->primary() &&
                               !ready.follow && !holds_keys(keyspace_);
  if (has_foreign_log) {
    joining_ = StateStore::Keep::kNothing;
    empty_store();
    refresh(at);
  }
  if (ready.store || has_foreign_log || (unstored_ && at >= store_retry_at_)) {
    const Status stored = store();
    const bool was_unstored = std::exchange(unstored_, !stored.ok());
    if (unstored_) store_retry_at_ = at + kStoreRetryMs;
    if (unstored_ && !was_unstored) {
      logger().error("cluster: cannot store the cluster state, so no messages are sent: {}",
                     stored.message());
    }
  }
  if (!unstored_ && !membership_->yields_to_twin()) send_ready(*membership_, transport_, ready);
  duplicates_.on_ready(*membership_, ready, at);
  log_membership(ready, *membership_, gate().routing().get());
  // A stored state may have another config, whose members and witness clients are told.
  if (ready.routing_changed || ready.store || !ready.moves.empty()) routing_due_ = true;
  if (ready.members_reset) disk_watch_.note_members_reset();
  if (!ready.moves.empty()) wake_mover();
  if (ready.follow) change_role(*ready.follow);
  shard_ = membership_->shard();  // a new replica may learn the id of its shard later
  if (ready.pause_writes_until != 0) pause_writes(ready.pause_writes_until, at);
  if (ready.resume_writes) pause_.end();
  for (const NodeId& node : ready.removed) {
    replication_.drop(node);
    mover_.drop(node);
    transport_.disconnect(node);
  }
}

// Not at once: this may be what a move has asked for.
void ClusterNode::wake_mover() {
  transport_.post([this] {
    mover_.tick(now());
    obey_membership();
  });
}

// Only with what is stored. Returns whether the log commits by another rule now.
bool ClusterNode::obey_group(TimeMs at) {
  const Leadership& decided = membership_->group().leadership();
  replication_.set_shard(membership_->promise(), decided);
  // A primary names the members that are missing before it has begun its log.
  const bool is_shown = replication_.leading() || decided.config.empty();
  if (!is_shown || !quorum_.set(decided, at + options_.write_acks_timeout_ms)) return false;
  return routing_due_ = true;
}

Status ClusterNode::store() {
  // The loop would hang with the disk. It must go on to tell clients that this node has been replaced.
  const DiskActivity before = work_.disk_activity();
  if (before.waiting_ms >= node_timeout_ms()) return Status::io_error("the disk doesn't answer");
  const Status saved = states_.save(membership_->state(), joining_);
  // An unchanged state costs no sync. But a replica that has refused a failover needs a new measurement.
  const bool is_too_slow = membership_->primary() && 2 * before.last_sync_ms >= node_timeout_ms();
  if (!saved.ok() || !is_too_slow || work_.disk_activity().syncs != before.syncs) return saved;
  return keyspace_.engine().put_own("cluster/disk-probe", std::to_string(now()));
}

// --- roles ---------------------------------------------------------------------------------------

void ClusterNode::change_role(const NodeId& primary) {
  mover_.leave_role();
  shard_ = membership_->shard();
  routing_due_ = true;
  if (primary) {
    // What was judged before is executed no more, though a failing disk may keep the log open.
    fence_.depose();
    publish();  // before the log stops: clients go to the new primary instead of failing here
    keyspace_.writer_role().fence(fence_.generation());  // at once: the store's thread may be busy
    follow(primary);
  } else if (const std::optional<Term> term = membership_->group().lineage_term()) {
    // The old primary may have followed another node's clock since its last write came here. A
    // clock starts ahead of the date after a restart, and slots bring that lead with them.
    constexpr uint64_t kMaxLeadMs = 30'000;  // more comes only from a wrong date
    const HlcStamp limit = hlc_stamp(std::min(clock_.wall_ms() + kMaxLeadMs, kHlcMaxMs), 0);
    const HlcStamp published =
        highest_published_clock(membership_->members(), membership_->progress().clocks(), limit);
    replication_.lead({membership_->self(), *term, membership_->group().is_reset()},
                      std::max(membership_->lost_clock(), published));
  } else {
    replication_.stop();  // until the members have elected it
  }
  quorum_.begin(now() + options_.write_acks_timeout_ms);
  // Not before: what is under way would be executed where the log was to stand still.
  release_slots();
  pause_.end();
}

// A set's witness gets marks instead of the log, so its store follows nobody.
void ClusterNode::follow(const NodeId& primary) {
  if (joining_ != StateStore::Keep::kLog) forget_log(joining_);
  replication_.follow(is_witness() ? NodeId() : primary);
}

// The store loses its log and its rows before the next role begins.
void ClusterNode::empty_store() {
  forget_log(StateStore::Keep::kNothing);
  replication_.follow(NodeId());
}

// Through the lane, so that it holds for the next change of roles and not for one that is under way.
void ClusterNode::forget_log(StateStore::Keep keep) {
  std::optional<LineageId> lineage_of_rows;
  if (keep == StateStore::Keep::kRows) lineage_of_rows = LineageId::random(random_);
  work_.change([this, lineage_of_rows] { store_.forget_log(lineage_of_rows); });
}

void ClusterNode::on_settled() {
  if (std::exchange(joining_, StateStore::Keep::kLog) != StateStore::Keep::kLog) {
    unstored_ = true;
    store_retry_at_ = 0;
  }
  quorum_.begin(now() + options_.write_acks_timeout_ms);
  routing_due_ = true;
  refresh(now());  // a leader that takes its rows for spoilt would resign
  obey_membership();
}

// --- for clients ---------------------------------------------------------------------------------

void ClusterNode::publish() {
  standing_.note_shard(membership_->shard());  // before the routing names the new primary
  const OwnershipState& own = membership_->epochs();
  keyspace_.feeds().set_claim(own.slots.difference(own.given), own.config_epoch);
  if (!routing_due_) return;
  routing_due_ = false;
  const bool fences = fence_.next_routing(gate().routing(), membership_->custodian().withheld());
  ShardPlaces places = shard_places(*membership_);
  replication_.set_places(places.witnesses, std::move(places.in_other_zones));
  const RoutingOptions shown{options_.membership.require_full_coverage, options_.prefers_hostnames,
                             options_.formation.shape.is_set()};
  const std::shared_ptr<Routing> routing =
      make_routing(*membership_, shown, fence_.held(), fence_.generation(),
                   quorum_.quorum(node_names(*membership_, quorum_.missing())));
  routing->has_copy = has_copy_ && settings_.is_current();
  routing->relay_link = settings_.is_current() ? relay_.upstream() : 0;
  routing->serial = gate().routing()->serial + 1;
  gate().publish(routing);
  if (fences) {
    // At once; only the job waits for a commit that is under way.
    keyspace_.writer_role().fence(fence_.generation());
    work_.change([this, generation = fence_.generation()] {
      keyspace_.fence(generation);
      post([this, generation] {
        fence_.fenced(generation);
        mover_.tick(now());
        obey_membership();
      });
    });
  }
  if (options_.rerouted) options_.rerouted(*membership_, *routing);
}

void ClusterNode::publish_lease(TimeMs at) {
  uint64_t until = membership_->serve_until();
  const ClusterHealth health = membership_->health(at);
  health_log_.note(*membership_, health, gate().routing().get(), at, node_timeout_ms());
  if (health == ClusterHealth::kCutOff || duplicates_.pending() || !settings_.is_current())
    until = 0;
  const LeaseEnd end = lease_end(until);
  gate().set_serve_until(end.lease_ms, end.wall_ms);
}

// The gate is asked with the clock's time, whose zero may be another one than the transport's. When
// the process is stopped between these two, the lease becomes shorter.
LeaseEnd ClusterNode::lease_end(TimeMs until) const {
  if (until == 0 || until == UINT64_MAX) return {until, UINT64_MAX};
  const uint64_t clock_ms = clock_.lease_ms();
  until = until + clock_ms - now();
  return {until, clock_watch_.wall_ms_at(until)};
}

void ClusterNode::await(const Copies& copies, uint64_t timeout_ms,
                        std::function<void(const Status&)> done) {
  replication_.post_wait(copies.replies, [this, copies, timeout_ms, done = std::move(done)] {
    if (copies.offset == Copies::kSlotHasLeft) return done(no_guarantee("a slot has moved"));
    const TimeMs deadline = now() + timeout_ms;
    replication_.await(copies, deadline, [this, offset = copies.offset, deadline, done](bool met) {
      if (met) return done(Status());
      if (!replication_.leading())
        return done(no_guarantee("this node isn't the primary any more"));
      if (now() < deadline) return done(no_guarantee("the shard has begun another term"));
      if (work_.disk_activity().waiting_ms >= DiskWatch::kSlowMs)
        return done(no_guarantee("the disk of this primary has not synced in time"));
      done(no_guarantee("too few replicas have acknowledged in time (missing: " +
                        node_names(*membership_, replication_.primary()->lacking(offset)) + ")"));
    });
  });
}

void ClusterNode::wait(uint64_t replicas, uint64_t timeout_ms, std::function<void(uint64_t)> done) {
  post([this, replicas, timeout_ms, offset = log().state().end, done = std::move(done)] {
    const TimeMs deadline = timeout_ms == 0 ? UINT64_MAX : now() + timeout_ms;
    replication_.wait(offset, replicas, deadline, [done](bool, uint64_t have) { done(have); });
    rearm();
  });
}

Readability ClusterNode::readability() const {
  return keyspace_.is_follower() ? replication_.readability() : Readability::kCurrent;
}

void ClusterNode::await_read(std::function<void(Readability)> done) {
  post([this, done = std::move(done)] {
    replication_.await_read([this, done](Readability outcome) {
      done(keyspace_.is_follower() ? outcome : Readability::kCurrent);
    });
    rearm();
  });
}

void ClusterNode::replace_damaged_store() {
  post([this] {
    if (membership_->primary()) {
      snapshots_.suspect_damage();
      replication_.distrust_store();
    } else if (hand_over({}).ok()) {
      logger().warn("cluster: this primary's files are damaged, so a replica takes its place");
    }
    obey_membership();
  });
}

void ClusterNode::await_shard_synced(uint64_t timeout_ms, std::function<void(const Status&)> done) {
  post([this, timeout_ms, done = std::move(done)] {
    // The members could still elect a node that was forgotten.
    if (membership_->group().counts_departed())
      return done(Status::unavailable("the members of this shard are changing"));
    await_shard(std::max<TimeMs>(timeout_ms, 1), done);
    rearm();
  });
}

uint64_t ClusterNode::good_replicas(uint64_t max_lag_ms) const {
  return replication_.board().good_replicas(now(), max_lag_ms);
}

ReplicationStatus ClusterNode::replication() const {
  ReplicationStatus status = replication_.board().status(now());
  if (const std::shared_ptr<const Routing> routing = gate().routing()) add_addresses(*routing, &status);
  status.failing_over = pause_.is_paused() || succession_.is_under_way();
  return status;
}

Status ClusterNode::reset(bool hard) {
  if (!membership_->primary() && holds_keys(keyspace_)) {
    return Status::unavailable("a primary that holds keys can't be reset");
  }
  const bool was_replica = static_cast<bool>(membership_->primary());
  const bool yielded = membership_->yields_to_twin();
  StateStore::Stored fresh{membership_->after_reset(hard)};
  const Status stored = states_.save(fresh.membership, joining_);
  if (!stored.ok()) return stored;
  if (fresh.membership.id != membership_->self()) transport_.set_self(fresh.membership.id);
  membership_ = std::make_unique<Membership>(options_.membership,
                                             fresh.membership, random_, now());
  membership_->set_wall_ms(clock_.wall_ms());
  membership_->set_address(options_.address, now());
  seeding_.begin(*membership_, options_.formation);
  seeding_.formation().stand_by();
  if (yielded && !hard) membership_->yield_to_twin();
  shard_ = membership_->shard();
  routing_due_ = true;
  mover_.leave_role();
  // The node leads again when its new shard has elected it.
  was_replica ? empty_store() : replication_.stop();
  // A shard that is formed anew may have the same id, and begins with the first term.
  const Status cleared = witness_marks_.clear();
  obey_membership();
  return cleared;
}

// --- writes that wait: all for a manual failover, or those to slots that move --------------------

void ClusterNode::pause_writes(TimeMs until, TimeMs at) {
  pause_.begin(at);
  mover_.interrupted();
  release_slots();
  if (options_.pause_clients && until > at) options_.pause_clients(until - at);
}

// Writes to them wait, and all else goes on.
void ClusterNode::hold_slots(const SlotRanges& slots, std::function<void(const Status&)> held) {
  if (pause_.is_paused()) return held(Status::unavailable("writes are paused for a failover"));
  fence_.hold(slots, std::move(held), now());
  routing_due_ = true;
  publish();
  rearm();
}

void ClusterNode::fence_held_slots() {
  work_.change([this, generation = fence_.generation(), term = lineage_term()] {
    if (!keyspace_.hold_writes(generation).ok()) return;
    post([this, generation, term] {
      // A change of roles has ended the hold.
      if (term == lineage_term()) fence_.hold_fenced(generation);
    });
  });
}

void ClusterNode::release_slots() {
  if (!fence_.release()) return;
  routing_due_ = true;
  publish();  // first: no write may be admitted for slots that were given
  work_.change([this] { keyspace_.release_writes(); });
}

void ClusterNode::await_shard(TimeMs most_ms, std::function<void(const Status&)> done) {
  const Status away = Status::unavailable(
      "a node of this shard is away: wait for it, or remove it with CLUSTER FORGET");
  const std::optional<std::vector<NodeId>> others = others_of_shard(*membership_, now());
  const auto follows = [this](const NodeId& node) { return replication_.primary()->is_followed_by(node); };
  if (!others || !replication_.leading() || !std::ranges::all_of(*others, follows)) return done(away);
  if (most_ms == 0) return done(Status());
  const auto finish = [done, away](bool met, uint64_t) { done(met ? Status() : away); };
  replication_.wait(log().state().end, others->size(), now() + most_ms, finish);
}

// True when what was given is stored, told to those who serve clients, and all that they have
// judged by what was before is over.
bool ClusterNode::persist_for_move() {
  obey_membership();
  return !unstored_ && fence_.is_fenced();
}

void ClusterNode::secure(std::function<void(const Status&)> done) {
  work_.change([this, done = std::move(done)] {
    const Status synced = keyspace_.engine().sync();
    post([this, synced, done] {
      if (!synced.ok()) return done(synced);
      await_shard(kSecureMs, done);
      obey_membership();
    });
  });
}

void ClusterNode::await_commit(std::function<void(const Status&)> done) {
  await({WriteAcks::kMajority, lineage_term(), log().state().end},
        options_.write_acks_timeout_ms, [this, done = std::move(done)](const Status& committed) {
          post([done, committed] { done(committed); });
        });
}

// --- messages that it carries for others: Pub/Sub and sites --------------------------------------

bool ClusterNode::publish(std::string channel, std::string message, bool to_shard) {
  std::string payload = encode_publication({std::move(channel), std::move(message), to_shard});
  if (payload.size() > transport_.message_limit()) return false;
  post([this, payload = std::move(payload), to_shard] {
    send_publication(*membership_, transport_, payload, to_shard);
  });
  return true;
}

void ClusterNode::tell_sites(std::string message, std::optional<uint64_t> turn) {
  post([this, message = std::move(message), turn] {
    send_about_sites(*membership_, transport_, message, turn);
  });
}

}  // namespace syntropy
