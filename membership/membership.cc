// What happens to a Membership: its start, messages and time. Commands and questions are in
// membership_commands.cc.
#include "membership/membership.h"

#include <algorithm>
#include <functional>
#include <set>
#include <tuple>
#include <utility>

#include "membership/base/announced_formats.h"
#include "membership/shard/lineage_mark.h"
#include "membership/topology.h"

namespace syntropy {
namespace {

constexpr TimeMs kMinStallMs = 250;  // a busy loop is late by less

Joining::Disk what_disk_knows(const MembershipState& state) {
  if (!state.others.empty()) return Joining::Disk::kOtherMembers;
  const bool told = state.own != nullptr && !state.own->entries.empty();
  return told || !state.ownership.slots.empty() ? Joining::Disk::kOnlyThisNode
                                                : Joining::Disk::kEmpty;
}

ElectionOptions election_options(const MembershipOptions& options) {
  ElectionOptions election = options.election;
  election.node_timeout_ms = static_cast<uint32_t>(options.detector.node_timeout);
  // No write commits during a manual failover. So one that fails costs little more than a failure does.
  election.manual_timeout_ms = static_cast<uint32_t>(
      std::min<TimeMs>(election.manual_timeout_ms, 3 * options.detector.node_timeout));
  return election;
}

// Whether the other primaries are too few to declare this one dead.
bool is_unchallenged(const SlotMap& slots, const NodeId& self) {
  return slots.owns_slots(self) && slots.owner_count() <= 2;
}

// Whether the config, which may be empty, makes this node ask no other member for a term.
bool has_no_other_member(const ShardConfig& config, const NodeId& self) {
  return std::ranges::all_of(config.nodes(), [&](const NodeId& node) { return node == self; });
}

SuspectsFact fact_of(std::span<const Suspect> suspects) {
  SuspectsFact fact;
  for (const Suspect& suspect : suspects.first(std::min(suspects.size(), kMaxSuspects)))
    fact.suspects.push_back({suspect.subject, suspect.incarnation});
  return fact;
}

}  // namespace

Membership::Membership(const MembershipOptions& options, const MembershipState& state,
                       Random& random, TimeMs now)
    : Membership(options, state, stored_members(state), stored_map(state), random, now) {
  forgotten_.start(now, node_timeout_ms());
  const Joining::Disk disk = what_disk_knows(state);
  joining_.listen(disk);
  std::set<NodeId> replicas;
  for (const ReplicaView& replica : replicas_of(self_)) replicas.insert(replica.id);
  for (const NodeId& replica : replicas) progress_.add_peer(replica);
  if (is_unchallenged(slots(), self_) && has_no_other_member(state.shard.config, self_) &&
      !replicas.empty()) {
    joining_.await_replicas(std::move(replicas));
    gossip_.look_deep();
  }
  gossip_.listen(now);
  // A salvaged store may be from before this node met the others. A replica compares its rows with
  // those of its primary anyway.
  if (!role_.primary && lost_data_.detect_other_store(*gossip_.own())) lose_data(now);
  // A life that was told of before goes on, and nobody knows more of it than the disk.
  if (disk == Joining::Disk::kOnlyThisNode && !lost_data_.active()) introduce(now);
  pump(now);
}

Membership::Membership(const MembershipOptions& options, const MembershipState& state,
                       const MemberList& view, SlotMap map, Random& random, TimeMs now,
                       std::shared_ptr<RosterCache> cache)
    : options_(options),
      self_(state.id),
      random_(random),
      gossip_(options.gossip, state.id, random, now),
      ownership_(state.id, state.ownership, std::move(map)),
      roster_(
          ownership_.map(), [this](const NodeId& id) { return withholds_lease(id); },
          std::move(cache)),
      detector_(options.detector, state.id, roster_, random),
      election_(ownership_, *this, random, election_options(options)),
      shard_(state, gossip_, ownership_, role_, std::bind_front(&Membership::presence_of, this), now),
      joining_(state.id, options.detector.node_timeout, now),
      own_(gossip_, joining_, state.version_bound, options.machine),
      lost_data_(state.store, state.lost_clock),
      forgotten_(gossip_, [this](const NodeId& node) { return needed(node); }) {
  ownership_.allow_replica_migration(options.allow_replica_migration);
  gossip_.set_avoided([this](const NodeId& id) { return detector_.is_failed(id); });
  gossip_.start_with(view);
  roster_.assign(gossip_.members());
  detector_.start(now);
  recall();
  own_.recall_machine();
}

Membership::~Membership() = default;

// What the own record says is how this node was.
void Membership::recall() {
  const MemberRecord& own = *gossip_.own();
  const auto role = decode_fact<RoleFact>(own.value(EntryKey::kRole));
  if (role.ok() && !role_changed_) {
    role_ = *role;
  } else if (!role_.shard) {
    role_.shard = NodeId::random(random_);
  }
  role_.no_failover = options_.election.replica_no_failover;
  ownership_.set_primary(role_.primary);
  own_.recall();
  addresses_.recall(own);
  if (seed_ == 0) seed_ = fact_or_default<PlaceFact>(own.value(EntryKey::kPlace)).seed;
  gossiped_ = fact_or_default<ReplicationFact>(own.value(EntryKey::kReplication));
  clock_bound_ = fact_or_default<ClockFact>(own.value(EntryKey::kClock));
  // Beside those that it was told to forget before it heard what the others remember.
  for (const NodeStamp& stamp : forgotten_by(own)) forgotten_.add_own(stamp);
}

// Tells all that a member tells. From then on the record has every key. Before, it is what others
// tell of it: what an older disk says of itself would be taken for news.
void Membership::introduce(TimeMs now) {
  if (!joining_.listening()) return;
  joining_.stop_listening();
  own_.introduce(now);
  own_.tell(EntryKey::kStore, encode(StoreFact{lost_data_.published_store()}), now);
  own_.tell(EntryKey::kAddress, encode(addresses_.own()), now);
  tell_place(now);
  tell_role(now);
  own_.tell(EntryKey::kSoftware, encode(SoftwareFact{announce_formats(options_.software)}), now);
  tell_slots(now);
  // The detector reports only changes, and may have found a suspect while this node listened.
  own_.tell(EntryKey::kSuspects, encode(fact_of(detector_.published_suspects())), now);
  own_.tell(EntryKey::kForgotten, encode(forgotten_.own()), now);
  tell_replication(now);
  tell_clock(now);
  ready_.store = ready_.shard_changed = true;
}

void Membership::tell_role(TimeMs now) { own_.tell(EntryKey::kRole, encode(role_), now); }

void Membership::tell_slots(TimeMs now) { own_.tell(EntryKey::kSlots, encode(ownership_.claim()), now); }

void Membership::become_primary(TimeMs now) {
  role_changed_ = true;
  role_.primary = NodeId();
  if (!role_.shard) role_.shard = NodeId::random(random_);
  ownership_.set_primary(role_.primary);
  ready_.follow = NodeId();
  ready_.store = true;
  ready_.routing_changed = true;
  election_due_ = true;
  shard_.review();
  // First, or the others would take a primary whose last word was "incomplete" for hollow.
  tell_replication(now);
  tell_role(now);
}

void Membership::become_replica(const NodeId& primary, TimeMs now) {
  role_changed_ = true;
  role_.primary = primary;
  if (const std::optional<MemberView> view = member(primary); view && view->role.shard) {
    role_.shard = view->role.shard;
  }
  end_loss(now);
  is_unfit_ = false;
  ownership_.set_primary(primary);
  ready_.follow = primary;
  ready_.promoted_over = NodeId();
  ready_.store = true;
  ready_.routing_changed = true;
  election_due_ = true;
  shard_.review();
  tell_role(now);
  tell_replication(now);
}

// --- what happens --------------------------------------------------------------------------------

bool Membership::takes_from(const NodeId& from, TimeMs now) {
  // Most of what comes is a heartbeat of a neighbour: that is known at a glance.
  if (detector_.watches(from)) return true;
  if (from == self_) return false;
  if (members().find(from) != nullptr) return true;
  if (!joining_.accepts_unknown(members().size()) || has_forgotten(from)) return false;
  if (!gossip_.add_contact(from, now)) return false;
  joining_.on_unknown_sender(now);
  return true;
}

void Membership::step(const NodeId& from, const Message& message, std::string_view from_host,
                      TimeMs now) {
  notice_stall(now);
  if (const auto* meet = std::get_if<Meet>(&message)) {
    on_meet(from, *meet, from_host, now);
    return pump(now);
  }
  if (!takes_from(from, now)) return;
  if (const auto* gossip = std::get_if<GossipMessage>(&message)) {
    note_origin(from, from_host, now);
    const auto* push = std::get_if<GossipPush>(gossip);
    if (push != nullptr && !push->your_host.empty()) learn_host(push->your_host, now);
    gossip_.step(from, *gossip, now);
    // An answer without this node's past was meant for its former life.
    if (joining_.awaits_past(now) && gossip_.own()->entries.empty()) return pump(now);
    if (joining_.on_gossip(from, *gossip)) behind_ = false;
    // Whoever answers has told what it remembers of this node beyond its disk.
    if (joining_.listening()) {
      pump(now);
      if (joining_.heard_enough(from, *gossip, members().size(), slots(), options_.gossip.mode,
                                now)) {
        introduce(now);
      }
    }
  } else if (const auto* detector = std::get_if<DetectorMessage>(&message)) {
    detector_.step(from, *detector, now);
    // Each may hold the other for dead. Only gossip refutes that, and its rounds avoid the dead.
    if (std::holds_alternative<Ping>(*detector) && detector_.is_failed(from))
      gossip_.exchange_with(from, now);
  } else if (const auto* note = std::get_if<ProgressNote>(&message)) {
    on_note(from, *note, now);
  } else if (const auto* shard = std::get_if<ShardMessage>(&message)) {
    if (!joining_.listening()) shard_.step(from, *shard, now);
  } else if (!joining_.listening()) {
    const auto& election = std::get<ElectionMessage>(message);
    if (!std::holds_alternative<VoteRequest>(election) || lost_data_.may_vote(now)) {
      election_.step(from, election, now);
    }
  }
  pump(now);
}

// What a peer says of it: taken where nothing is known, else for the owner to look into.
void Membership::learn_host(const std::string& host, TimeMs now) {
  if (host == addresses_.own().host) return;
  if (addresses_.own().host.empty()) return set_host(host, now);
  ready_.seen_host = host;
}

void Membership::note_origin(const NodeId& from, std::string_view host, TimeMs now) {
  const MemberRecordPtr* member = members().find(from);
  if (member == nullptr || !addresses_.needs_notice(**member, host, now)) return;
  GossipPush push;
  push.your_host = host;
  ready_.sends.push_back({from, GossipMessage(std::move(push))});
}

// An entry of this node's record that this process didn't write.
void Membership::note_elsewhere(std::string_view value) {
  const auto told = decode_fact<AddressFact>(value);
  if (!told.ok() || told->host.empty()) return;
  if (told->host == addresses_.own().host && told->bus_port == addresses_.own().bus_port) return;
  ready_.elsewhere = *told;
}

// Others wait for their leases, so this isn't left to the random choice of the rounds.
void Membership::ask_witness(TimeMs now) {
  const std::vector<NodeId> missing = joining_.witnesses().missing(slots());
  if (missing.empty()) return;
  gossip_.look_deep();
  gossip_.exchange_with(missing[random_.below(missing.size())], now);
}

void Membership::tick(TimeMs now) {
  notice_stall(now);
  joining_.tick(now);
  // No other node need be left to answer it, and its shard needs none.
  if (is_listening() && !joining_.is_new() && joining_.may_serve(now) && !lost_data_.active() &&
      is_unchallenged(slots(), self_) && has_no_other_member(group().state().config, self_)) {
    introduce(now);
  }
  if (gossip_.next_deadline() <= now) {
    ask_witness(now);
    gossip_.tick(now);
    for (const MemberDelta& claim : lost_claims_.reminders(members(), slots())) {
      ready_.sends.push_back({claim.id, GossipMessage(GossipPush{0, 0, {claim}})});
    }
  }
  if (detector_.next_deadline() <= now) detector_.tick(now);
  if (ownership_.next_deadline() <= now) ownership_.tick(now);
  if (election_.next_deadline() <= now) election_due_ = true;
  shard_.tick(now);
  send_meets(now);
  forgotten_.tick(now);
  check_lost_data(now);
  pump(now);
}

TimeMs Membership::next_deadline() const {
  TimeMs next =
      std::min({gossip_.next_deadline(), detector_.next_deadline(), ownership_.next_deadline(),
                joining_.next_deadline(), forgotten_.next_deadline(), lost_data_.next_deadline(),
                joining_.listening() ? UINT64_MAX : election_.next_deadline()});
  if (runs_group()) next = std::min(next, shard_.next_deadline());
  if (!joining_.listening()) next = std::min(next, shard_.hosted().next_deadline());
  return std::min({next, meets_.next_deadline(), doubt_.next_deadline(node_timeout_ms())});
}

void Membership::take_ready(MembershipReady& into) {
  into.clear();
  std::swap(into, ready_);
}

void Membership::lose_time(TimeMs span, TimeMs now) {
  detector_.lose_time(span, now);
  shard_.group().lose_time(now);
  shard_.wake();
  pump(now);
}

void Membership::unreachable(const NodeId& node, TimeMs now) {
  if (members().find(node) == nullptr) return;
  detector_.unreachable(node, now);
  joining_.on_refusal(node);
  pump(now);
}

void Membership::displaced(const NodeId& node, TimeMs now) {
  if (members().find(node) == nullptr) return;
  addresses_.displace(node);
  unreachable(node, now);
}

void Membership::yield_to_twin() {
  twin_ = true;
  ready_.routing_changed = true;
}

void Membership::set_options(const MembershipOptions& options, TimeMs now) {
  options_ = options;
  detector_.set_node_timeout(options.detector.node_timeout, now);
  joining_.set_node_timeout(options.detector.node_timeout);
  election_.set_options(election_options(options));
  ownership_.allow_replica_migration(options.allow_replica_migration);
  role_.no_failover = options.election.replica_no_failover;
  tell_role(now);
  tell_place(now);
  election_due_ = true;
  shard_.wake();
  pump(now);
}

// --- lost data -----------------------------------------------------------------------------------

// An entry of this node's record that its disk doesn't know. Whatever is told is stored first, but
// for offsets; of these nobody knows one that this node didn't have.
void Membership::look_for_past(const Entry& entry, TimeMs now) {
  if (entry.key == EntryKey::kAddress) note_elsewhere(*entry.value);
  if (entry.key == EntryKey::kSlots) {
    const auto told = decode_fact<SlotsFact>(*entry.value);
    if (!told.ok() || *told == ownership_.claim()) return;
    ownership_.restore_claim(*told, now + options_.linger_ms);
    if (ownership_.claim() != *told || told->slots.empty()) return;
    if (role_.primary) become_primary(now);  // older news of its past had it follow who replaced it
    lose_data(now);
  }
  if (entry.key == EntryKey::kReplication) {
    const auto told = decode_fact<ReplicationFact>(*entry.value);
    if (told.ok()) compare_with_past(*told, now);
  }
  if (entry.key == EntryKey::kClock) {
    const auto told = decode_fact<ClockFact>(*entry.value);
    if (told.ok()) raise_lost_clock(told->bound, now);
  }
}

void Membership::compare_with_past(const ReplicationFact& told, TimeMs now) {
  if (role_.primary) return;
  if (told.lineage == replication_.lineage && told.offset > replication_.offset) lose_data(now);
  // The disk may be from before that lineage began.
  if (told.lineage != replication_.lineage) raise_lost_clock(clock_bound_in_shard(), now);
}

void Membership::lose_data(TimeMs now) {
  if (lost_data_.active()) return;
  lost_data_.begin(now, node_timeout_ms(), election_.longest_ask());
  // An empty disk has learnt only now which store it replaces.
  (void)lost_data_.detect_other_store(*gossip_.own());
  ready_.routing_changed = true;
  tell_replication(now);
}

void Membership::check_lost_data(TimeMs now) {
  if (now < lost_data_.next_deadline()) return;
  const bool alone = members().size() == 1;
  const std::vector<ReplicaView> replicas = replicas_of(self_);
  // The disk may not know that the shard has a config. This node must not found a second one.
  const auto may_have_config = [this](const ReplicaView& replica) {
    return shard_.group().state().config.empty() && term_of(replica.lineage) != 0 &&
           liveness(replica.id) != Liveness::kAlive;
  };
  const bool learning =
      (joining_.listening() && !alone) || std::ranges::any_of(replicas, may_have_config);
  if (!lost_data_.should_end(learning, replicas, replication_, now, node_timeout_ms())) return;
  end_loss(now);
  if (alone) introduce(now);
  ready_.routing_changed = true;
  tell_replication(now);
}

// The others tell it only once: they forget it when they hear what this node tells now. So it is
// stored and told again, for the next restart and for the next loss of a disk.
void Membership::raise_lost_clock(HlcStamp stamp, TimeMs now) {
  if (!lost_data_.raise_clock(stamp)) return;
  ready_.store = true;
  tell_clock(now);
}

// What there is to be had is here, or will have come before this node is said to be complete.
void Membership::end_loss(TimeMs now) {
  if (!lost_data_.active()) return;
  const bool store_changed = lost_data_.end();
  raise_lost_clock(clock_bound_in_shard(), now);
  if (!store_changed) return;
  own_.tell(EntryKey::kStore, encode(StoreFact{lost_data_.store()}), now);
  ready_.store = true;
}

// --- what the cores have to say to each other, until none has anything more ----------------------

void Membership::pump(TimeMs now) {
  notice_doubt(now);
  bool again = true;
  while (again) {
    again = pump_gossip(now);
    again = pump_detector(now) || again;
    again = pump_ownership(now) || again;
    again = pump_shard(now) || again;
    again = pump_election(now) || again;
    again = pump_group(now) || again;
  }
  pump_hosted(now);
  notice_lapse(now);
  if (own_.reserve_versions()) ready_.store = true;
}

// Others hear this node, and withhold their leases.
void Membership::notice_doubt(TimeMs now) {
  const bool owner =
      !joining_.listening() && !steps_aside() && !role_.primary && slots().owns_slots(self_);
  const bool lacks_leases = owner && !detector_.is_certain(now) && detector_.with_majority() &&
                            !detector_.is_failed(self_);
  if (doubt_.update(lacks_leases, node_timeout_ms(), now)) election_due_ = true;
}

// A node that a slow disk keeps from its rounds of gossip can ask nobody. So that time doesn't count in
// the waits for an answer.
void Membership::notice_stall(TimeMs now) {
  const TimeMs since = std::max(gossip_.next_deadline(), std::exchange(called_at_, now));
  if (since >= now || now - since < kMinStallMs) return;
  joining_.postpone(now - since);
  note_mute(now);
}

// Others may have taken this node's slots while it was cut off.
void Membership::notice_lapse(TimeMs now) {
  if (!detector_.is_certain(now)) {
    if (std::exchange(behind_, true)) return;
    ready_.routing_changed = true;
    gossip_.look_deep();
  } else if (behind_ && is_unchallenged(slots(), self_)) {
    // No other node may be left to tell it, and only its members can have replaced it.
    behind_ = false;
    ready_.routing_changed = true;
  }
}

bool Membership::pump_gossip(TimeMs now) {
  if (!gossip_.has_ready()) return false;
  gossip_.take_ready(gossip_ready_);
  for (GossipSend& send : gossip_ready_.sends) {
    ready_.sends.push_back({send.to, std::move(send.message)});
  }
  for (const MemberChange& change : gossip_ready_.changes) on_change(change, now);
  // The same members by now, unless one of the changes has brought others, of which the detector is
  // to hear first. (Equal lists share their memory.)
  if (!gossip_.has_ready()) roster_.assign(gossip_.members());
  forgotten_.lift_unlisted();
  if (!gossip_ready_.extra_differs.empty()) {
    if (const std::optional<BallotNews> failures = detector_.failures()) {
      for (const NodeId& peer : gossip_ready_.extra_differs) {
        ready_.sends.push_back({peer, DetectorMessage(*failures)});
      }
    }
  }
  if (gossip_ready_.restamped) ready_.store = true;
  for (const Entry& entry : gossip_ready_.echoed) look_for_past(entry, now);
  return true;
}

void Membership::on_change(const MemberChange& change, TimeMs now) {
  const NodeId id = change.id();
  forgotten_.on_change(change);
  if (id != self_) lost_claims_.on_change(change);
  constexpr KeySet kOfShard = {EntryKey::kRole,        EntryKey::kSlots, EntryKey::kSuspects,
                               EntryKey::kIncarnation, EntryKey::kPlace, EntryKey::kAddress,
                               EntryKey::kDiskFull};
  const bool of_primary = id == role_.primary;  // it may say that it has lost its data
  if (!change.after || change.keys.intersects(kOfShard) || of_primary) shard_.review();
  roster_.apply(change);
  if (change.after == nullptr) {
    progress_.remove_peer(id);
    addresses_.forget(id);
    detector_.member_removed(id, now);
    ownership_.remove(id);
    ready_.removed.push_back(id);
    ready_.store = ready_.routing_changed = election_due_ = true;
    return;
  }
  constexpr KeySet kMoved = {EntryKey::kAddress, EntryKey::kIncarnation};
  if (change.keys.intersects(kMoved)) addresses_.forget(id);
  if (change.before == nullptr) {
    if (forgotten_.stamp_of(id) == 0) {
      detector_.member_added(id, now);
    } else {
      detector_.member_returned(id, now);
    }
    ready_.store = ready_.routing_changed = true;
  }
  if (change.keys.contains(EntryKey::kIncarnation)) detector_.incarnation_changed(id, now);
  if (id == self_) return on_own_change(change, now);
  if (change.keys.contains(EntryKey::kRole)) {
    if (shard_of(id) != role_.shard) progress_.remove_peer(id);
    if (primary_of(id) == self_) progress_.add_peer(id);
  }
  if (change.keys.contains(EntryKey::kSuspects)) on_suspects(*change.after, now);
  if (change.keys.contains(EntryKey::kSlots)) {
    const auto fact = decode_fact<SlotsFact>(change.after->value(EntryKey::kSlots));
    if (fact.ok()) ownership_.set_claim(id, *fact, now + options_.linger_ms);
  }
  if (change.keys.contains(EntryKey::kForgotten)) on_forgotten(*change.after, now);
  constexpr KeySet kStored = {EntryKey::kAddress, EntryKey::kRole, EntryKey::kSlots,
                              EntryKey::kForgotten, EntryKey::kJoined, EntryKey::kPlace};
  constexpr KeySet kRouting = {EntryKey::kAddress, EntryKey::kRole, EntryKey::kReplication,
                               EntryKey::kPlace, EntryKey::kDiskFull};
  if (change.keys.intersects(kStored)) ready_.store = true;
  if (change.keys.intersects(kRouting)) ready_.routing_changed = election_due_ = true;
}

// Its own word, or what the others remember of it.
void Membership::on_own_change(const MemberChange& change, TimeMs now) {
  if (!joining_.listening()) return;
  if (change.keys.contains(EntryKey::kAddress)) {
    note_elsewhere(change.after->value(EntryKey::kAddress));
  }
  const NodeId before = role_.primary;
  const uint64_t stored_incarnation = own_.incarnation();
  recall();
  // A node with an empty disk has founded a shard. Its term there must end now, though the group may not run
  // until the node has stopped listening.
  if (role_.shard != group().known().id) {
    shard_.group().set_known({role_.shard, role_.primary});
    shard_.review();
  }
  // Both are stored before they are told.
  if (own_.incarnation() > stored_incarnation || change.after->max_version > own_.version_bound()) {
    shard_.lose_data();
  }
  if (role_.primary != before) {
    ready_.follow = role_.primary;
    ready_.store = ready_.routing_changed = election_due_ = true;
  }
  for (const Entry& entry : change.after->entries) {
    if (change.keys.contains(entry.key)) look_for_past(entry, now);
  }
  if (!change.keys.contains(EntryKey::kForgotten)) return;
  for (const NodeStamp& stamp : forgotten_by(*change.after)) {
    forgotten_.keep_out(stamp, now, node_timeout_ms());
  }
}

void Membership::on_forgotten(const MemberRecord& lister, TimeMs now) {
  for (const NodeStamp& stamp : forgotten_by(lister)) {
    forgotten_.keep_out(stamp, now, node_timeout_ms());
    if (stamp.node != self_ || own_.joined_ms() > stamp.stamp) continue;
    ready_.forgotten = true;
    // It was elected before the voters heard that it was forgotten.
    if (slots().owns_slots(self_)) renew_join_stamp(stamp.stamp, now);
  }
}

void Membership::on_suspects(const MemberRecord& observer, TimeMs now) {
  const auto fact = decode_fact<SuspectsFact>(observer.value(EntryKey::kSuspects));
  if (!fact.ok()) return;
  std::vector<Suspect> suspects;
  for (const NodeStamp& stamp : fact->suspects) suspects.push_back({stamp.node, stamp.stamp});
  detector_.suspects_changed(observer.id, suspects, now);
}

bool Membership::pump_detector(TimeMs now) {
  if (!detector_.has_ready()) return false;
  detector_.take_ready(detector_ready_);
  if (detector_ready_.raise_incarnation) {
    own_.set_incarnation(*detector_ready_.raise_incarnation, now);
    ready_.store = true;
  }
  if (detector_ready_.suspects)
    own_.tell(EntryKey::kSuspects, encode(fact_of(*detector_ready_.suspects)), now);
  for (const Suspect& suspect : detector_ready_.failed) {
    ready_.failed.push_back(suspect.subject);
    forgotten_.reconsider(suspect.subject);
  }
  for (const NodeId& node : detector_ready_.refuted) {
    ready_.refuted.push_back(node);
    gossip_.exchange_with(node, now);
  }
  if (!detector_ready_.failed.empty() || !detector_ready_.refuted.empty()) {
    ready_.routing_changed = election_due_ = true;
    shard_.review();
  }
  for (FailureDetector::Outgoing& out : detector_ready_.send) {
    ready_.sends.push_back({out.to, std::move(out.message)});
  }
  gossip_.set_extra_hash(detector_.failed_hash());
  return true;
}

bool Membership::pump_ownership(TimeMs now) {
  OwnershipReady ownership = ownership_.take_ready();
  if (ownership.persist) ready_.store = true;
  if (ownership.publish) tell_slots(now);
  if (!ownership.moves.empty()) {
    ready_.moves.insert(ready_.moves.end(), ownership.moves.begin(), ownership.moves.end());
    std::vector<NodeId> voters;
    for (const SlotMove& move : ownership.moves) {
      for (const NodeId& node : {move.from, move.to}) {
        if (node && (voters.empty() || voters.back() != node)) voters.push_back(node);
      }
    }
    detector_.electorate_changed(voters, now);
    // Requests for a slot wait at its giver until the giver knows who has taken it.
    for (const SlotMove& move : ownership.moves) {
      if (move.to == self_ && is_member(move.from)) gossip_.tell(move.from);
    }
    election_due_ = true;
    shard_.review();
    for (const SlotMove& move : ownership.moves) {
      if (move.from) forgotten_.reconsider(move.from);
    }
  }
  if (ownership.view_changed) ready_.routing_changed = true;
  // Its successor may have given some of the slots to another shard meanwhile.
  const NodeId successor = ownership.follow ? owner_in_shard() : NodeId();
  const NodeId& follow = successor ? successor : ownership.follow;
  const bool is_held_back = shard_.custodian().holds_slots() && follow && shard_of(follow) != role_.shard;
  if (follow && follow != self_ && follow != role_.primary && !is_held_back) {
    become_replica(follow, now);
  }
  return ownership.publish || !ownership.moves.empty() || static_cast<bool>(follow);
}

// Whoever missed the moment in which its slots, or those of its primary, went to a replica.
bool Membership::pump_shard(TimeMs now) {
  if (!election_due_ || joining_.listening() || !ownership_.state().slots.empty()) return false;
  // This node was made a replica before its primary had told the id of its shard. It still has the shard of
  // its own birth, in which it has promised nothing to anybody.
  const NodeId told = shard_of(role_.primary);
  if (told && told != role_.shard && !primary_of(role_.primary) &&
      has_no_other_member(group().state().config, self_)) {
    role_.shard = told;
    tell_role(now);
    shard_.review();
    return ready_.store = ready_.routing_changed = true;
  }
  if (role_.primary && slots().owns_slots(role_.primary)) return false;
  NodeId owner = owner_in_shard();
  // Or its primary went to another shard.
  if (!owner && role_.primary) owner = end_of_chain(members(), role_.primary, self_, role_);
  if (!owner || owner == self_ || owner == role_.primary) return false;
  become_replica(owner, now);
  return true;
}

bool Membership::pump_election(TimeMs now) {
  if (!joining_.listening() && std::exchange(election_due_, false)) election_.tick(now);
  ElectionReady election = election_.take_ready();
  for (auto& [to, message] : election.send) ready_.sends.push_back({to, std::move(message)});
  for (const ElectionEvent& event : election.events) {
    if (event.kind == ElectionEvent::kWon) on_won(event, now);
    if (event.kind == ElectionEvent::kKept) {
      ready_.kept_epoch = event.epoch;
      doubt_ = {};  // until the others have had the time to hear of it
    }
    if (event.kind == ElectionEvent::kManualFailed) ready_.manual_failed = true;
  }
  if (election.pause_writes_until != 0) ready_.pause_writes_until = election.pause_writes_until;
  if (election.resume_writes) ready_.resume_writes = true;
  // A vote that tick() gave has to be stored before it leaves: pump_ownership() knows of that.
  return !election.events.empty() || !election.send.empty();
}

void Membership::on_won(const ElectionEvent& event, TimeMs now) {
  shard_.custodian().trim_claim();
  become_primary(now);
  ready_.promoted_over = event.primary;
}

void Membership::pump_hosted(TimeMs now) {
  if (joining_.listening()) return;
  ShardReady hosted = shard_.hosted().tick(now);
  ready_.store = ready_.store || hosted.store;
  for (auto& [to, message] : hosted.send) ready_.sends.push_back({to, std::move(message)});
}

bool Membership::pump_group(TimeMs now) {
  if (!runs_group()) return false;
  const auto chances = [this] {
    return std::tuple(shard_.group().can_elect_alone(), shard_.group().may_be_elected());
  };
  const auto before = chances();
  ShardDriver::Orders orders{std::clamp<TimeMs>(node_timeout_ms() / 3, 1, kMaxLeaseMs)};
  if (election_.is_pausing()) orders.stance = ShardWishes::Stance::kHandsOver;
  if (steps_aside()) orders.stance = ShardWishes::Stance::kStepsAside;
  orders.epoch = election_.asked_epoch();
  orders.is_cut_off = health(now) == ClusterHealth::kCutOff;
  std::optional<ShardReady> pumped = shard_.pump(orders, now);
  if (!pumped) return false;
  ShardReady& shard = *pumped;
  for (auto& [to, message] : shard.send) ready_.sends.push_back({to, std::move(message)});
  ready_.routing_changed = ready_.routing_changed || shard.has_other_witness;
  ready_.store = ready_.store || shard.store;
  ready_.shard_changed = ready_.shard_changed || shard.changed;
  ready_.members_reset = ready_.members_reset || shard.reset;
  if (shard.verdict != ShardReady::Verdict::kNone) {
    ready_.elected_by_shard = shard.verdict == ShardReady::Verdict::kElected && std::get<0>(before);
    ownership_.observe_epoch(shard.seen_epoch);
    election_.step_shard(shard.verdict == ShardReady::Verdict::kElected, now);
    return true;
  }
  if (shard.is_behind && !lost_data_.active()) {
    lose_data(now);
    return true;
  }
  if (shard_.align_slots(orders.is_cut_off, now)) return true;
  if (before == chances()) return shard_.is_due();
  shard_.review();
  return election_due_ = true;
}

}  // namespace syntropy
