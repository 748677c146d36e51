// What is asked of a Membership: the commands of operators, what the node tells of itself, and the
// questions of its owner and its cores.
#include <algorithm>
#include <functional>
#include <utility>

#include "membership/membership.h"
#include "membership/topology.h"

namespace syntropy {
namespace {

Status unknown_node(const NodeId& node) { return Status::not_found("unknown node " + node.hex()); }

Status front_has_no_data() {
  return Status::invalid_argument("the front of a machine keeps no data: use one of its nodes");
}

template <class Fact>
Fact told(const MemberRecord& record, EntryKey key) {
  return fact_or_default<Fact>(record.value(key));
}

}  // namespace

// --- introductions -------------------------------------------------------------------------------

Status Membership::meet(std::string host, uint16_t bus_port, TimeMs now, uint16_t port) {
  if (host.empty() || !valid_host(host) || bus_port == 0) {
    return Status::invalid_argument("not a node address: '" + host + "', bus port " +
                                    std::to_string(bus_port));
  }
  meets_.add(std::move(host), port, bus_port, node_timeout_ms(), random_, now);
  send_meets(now);
  pump(now);
  return Status();
}

void Membership::send_meets(TimeMs now) {
  for (const PendingMeet& meet : meets_.take_due(now)) {
    Meet message = introduction(meet.token, true);
    message.your_host = meet.host;
    ready_.meets.push_back({meet.host, meet.bus_port, std::move(message)});
  }
}

Meet Membership::introduction(uint64_t token, bool reply_wanted) const {
  const MemberRecordPtr& own = gossip_.own();
  if (own->entries.empty()) return {{}, {}, 0, token, reply_wanted};
  return {{self_, 0, own->entries, own}, {}, 0, token, reply_wanted};
}

void Membership::on_meet(const NodeId& from, const Meet& meet, std::string_view from_host,
                         TimeMs now) {
  if (from == self_ || !from || meet.self.from != 0) return;
  if (!meet.self.entries.empty() && meet.self.id != from) return;
  meets_.note_answer(meet.token);
  if (!meet.your_host.empty() && valid_host(meet.your_host)) learn_host(meet.your_host, now);
  const bool rejoins = meet.forgotten >= own_.joined_ms() && meet.forgotten != 0;
  if (rejoins) renew_join_stamp(meet.forgotten, now);
  MemberRecord stranger;
  stranger.entries = meet.self.entries;
  const uint64_t forgotten = forgotten_.stamp_of(from);
  Meet answer = introduction(meet.token, false);
  answer.your_host = from_host;
  // It may have joined since, and have lost its disk after that.
  const MemberRecordPtr* known = members().find(from);
  const uint64_t joined = std::max(join_stamp(stranger), known ? join_stamp(**known) : 0);
  if (forgotten != 0 && joined <= forgotten) {
    answer.forgotten = forgotten;  // it has to join anew: it introduces itself again
    answer.reply_wanted = true;
    ready_.sends.push_back({from, std::move(answer)});
    return;
  }
  if (!gossip_.add_contact(from, now)) return;
  joining_.on_meet(now);
  if (!meet.self.entries.empty()) gossip_.step(from, GossipPush{0, 0, {meet.self}}, now);
  if (meet.reply_wanted || rejoins) ready_.sends.push_back({from, std::move(answer)});
}

void Membership::renew_join_stamp(uint64_t forgotten, TimeMs now) {
  own_.set_joined(std::max(wall_ms_, forgotten + 1), now);
  introduce(now);
  ready_.store = true;
}

// It has what others need: perhaps it was elected while somebody was told to forget it.
bool Membership::needed(const NodeId& node) const {
  return slots().owns_slots(node) && !detector_.is_failed(node);
}

Status Membership::forget(const NodeId& node, TimeMs now) {
  if (node == self_) return Status::invalid_argument("a node can't forget itself");
  if (node == role_.primary) return Status::invalid_argument("a replica can't forget its primary");
  const MemberRecordPtr* record = members().find(node);
  if (record == nullptr) return unknown_node(node);
  if (needed(node)) return Status::invalid_argument("the node owns slots: move them first");
  const uint64_t stamp = std::max(wall_ms_, join_stamp(**record));
  // Machines replace all their nodes in time. A list that went with its node would let an old node return.
  for (const NodeStamp& listed : machine() ? forgotten_by(**record) : std::vector<NodeStamp>())
    forgotten_.add_own(listed);
  forgotten_.add_own({node, stamp});
  own_.tell(EntryKey::kForgotten, encode(forgotten_.own()), now);
  gossip_.forget(node, stamp);
  ready_.store = true;
  pump(now);
  return Status();
}

// --- what this node tells ------------------------------------------------------------------------

void Membership::set_address(const AddressFact& address, TimeMs now) {
  addresses_.set_own(address);
  own_.tell(EntryKey::kAddress, encode(addresses_.own()), now);
  pump(now);
}

void Membership::set_host(const std::string& host, TimeMs now) {
  AddressFact address = addresses_.own();
  address.host = host;
  set_address(address, now);
}

void Membership::set_seed(uint64_t seed, TimeMs now) {
  seed_ = seed;
  tell_place(now);
  pump(now);
}

void Membership::set_disk_full(bool is_full, TimeMs now) {
  if (joining_.listening()) return;
  if (is_full != is_disk_full(self_)) own_.tell(EntryKey::kDiskFull, std::string(1, is_full ? 1 : 0), now);
  ready_.routing_changed = true;
}

bool Membership::is_disk_full(const NodeId& node) const {
  const MemberRecordPtr* const record = members().find(node);
  return record != nullptr && (*record)->value(EntryKey::kDiskFull) == "\1";
}

void Membership::tell_place(TimeMs now) { own_.tell(EntryKey::kPlace, encode(place_of(self_)), now); }

void Membership::set_machine(const MachineFact& fact, TimeMs now) {
  if (own_.set_machine(fact, now)) ready_.store = true;
  if (fact.front && fact.front->is_founder && members().size() == 1) introduce(now);  // as in add_slots()
  pump(now);
}

ReplicationFact Membership::own_replication_fact() const {
  // What a primary has is the shard's data, though its log may yet have to begin.
  const bool complete = (!role_.primary || replication_.complete) && !steps_aside();
  return {replication_.lineage, replication_.offset, complete};
}

void Membership::tell_replication(TimeMs now) {
  const ReplicationFact before = std::exchange(gossiped_, own_replication_fact());
  own_.tell(EntryKey::kReplication, encode(gossiped_), now);
  // Offsets can wait for flow control. But the others replace a primary that is not complete.
  if (gossiped_.complete != before.complete) gossip_.flush_own(EntryKey::kReplication, now);
}

void Membership::tell_clock(TimeMs now) {
  if (joining_.listening() || replication_.clock == 0) return;
  clock_bound_ = lost_data_.next_clock_bound(clock_bound_, replication_.clock);
  own_.tell(EntryKey::kClock, encode(clock_bound_), now);
}

void Membership::tell_progress(TimeMs now) {
  std::optional<NodeProgress> own;
  if (!joining_.listening()) {
    const ClockFact before = clock_bound_;
    if (replication_.clock != 0)
      clock_bound_ = lost_data_.next_clock_bound(before, replication_.clock);
    own = {own_replication_fact(), clock_bound_};
    const bool is_news = own->replication.lineage != gossiped_.lineage ||
                         own->replication.complete != gossiped_.complete ||
                         has_jumped(before, clock_bound_);
    if (progress_.take_gossip_turn(members().size(), random_, now) || is_news) {
      tell_replication(now);
      tell_clock(now);
    }
  }
  if (role_.primary) progress_.add_peer(role_.primary);
  for (const auto& [to, note] : progress_.take_notes(own, now)) {
    if (is_member(to)) ready_.sends.push_back({to, note});
  }
}

void Membership::on_note(const NodeId& from, const ProgressNote& note, TimeMs now) {
  if (shard_of(from) != role_.shard) return;
  if (const auto answer = progress_.receive(from, note)) ready_.sends.push_back({from, *answer});
  if (!note.yours) return;
  compare_with_past(note.yours->replication, now);
  if (note.yours->clock.bound > clock_bound_.bound) raise_lost_clock(note.yours->clock.bound, now);
}

HlcStamp Membership::clock_bound_in_shard() const {
  HlcStamp bound = clock_bound_of_shard(members(), self_, role_.shard);
  for (const ClockFact& clock : progress_.clocks()) bound = std::max(bound, clock.bound);
  return bound;
}

void Membership::set_replication(const OwnReplication& replication, TimeMs now) {
  replication_ = replication;
  const LogMark mark{replication.term, replication.offset, !replication.owes};
  if (shard_.group().set_mark(replication.complete ? std::optional(mark) : std::nullopt)) {
    shard_.wake();
    election_due_ = true;
  }
  tell_progress(now);
  pump(now);
}

void Membership::set_unfit(bool is_unfit, TimeMs now) {
  assert(!is_unfit || !role_.primary);
  if (std::exchange(is_unfit_, is_unfit) == is_unfit) return;
  ready_.routing_changed = true;
  tell_replication(now);
  // Until the replicas know, no write commits.
  for (const ReplicaView& replica : replicas_of(self_)) gossip_.tell(replica.id);
  pump(now);
}

bool Membership::set_progress(LogProgress progress, TimeMs now) {
  const bool is_due = shard_.group().set_progress(std::move(progress));
  if (std::exchange(has_log_, true) && !is_due) return false;
  shard_.wake();
  pump(now);
  return !ready_.empty();
}

// --- slots and epochs ----------------------------------------------------------------------------

Status Membership::add_slots(const SlotRanges& slots, TimeMs now) {
  if (is_front()) return front_has_no_data();
  if (members().size() == 1) introduce(now);  // there is nobody who could know more
  pump(now);
  return change_slots([&](SlotCustodian& custodian) { return custodian.add(slots); }, now);
}

Status Membership::change_slots(const std::function<Status(SlotCustodian&)>& change, TimeMs now) {
  Status changed = change(shard_.custodian());
  shard_.wake();
  pump(now);
  return changed;
}

Status Membership::give_slots(const SlotRanges& slots, const NodeId& shard, TimeMs now) {
  const OwnershipState& own = epochs();
  if (role_.primary || !own.slots.contains(slots) || slots.empty()) {
    return Status::unavailable("the slots aren't this node's");
  }
  if (!own.given.empty()) return Status::unavailable("other slots are on their way already");
  if (!primary_of_shard(shard)) return Status::unavailable("the target is no primary any more");
  return change_slots([&](SlotCustodian& custodian) { return custodian.give(slots, shard); }, now);
}

Status Membership::take_slots(const SlotRanges& slots, const NodeId& giver, uint64_t epoch,
                              TimeMs now) {
  if (role_.primary || health(now) == ClusterHealth::kCutOff) {
    return Status::unavailable("this node can't serve now");
  }
  const SlotRanges others = slots.difference(epochs().slots);
  if (!this->slots().slots_of(giver).contains(others)) {
    return Status::unavailable("the slots are another node's");
  }
  if (Status taken = shard_.custodian().take(others, giver); !taken.ok()) return taken;
  ownership_.observe_epoch(epoch);
  shard_.wake();
  pump(now);
  return Status();
}

Status Membership::expect_slots(const SlotRanges& slots, const NodeId& giver, TimeMs now) {
  // The primary closes an empty shard by forgetting its members. From the first one on, no slot may come.
  constexpr size_t kCopiesOnMachines = 3;
  if (machine() && ownership_.state().slots.empty() &&
      shard_.group().state().config.members.size() < kCopiesOnMachines)
    return Status::unavailable(
        "a shard of machines gets its first slots when it has three members");
  return change_slots([&](SlotCustodian& custodian) { return custodian.expect(slots, giver); }, now);
}

NodeId Membership::primary_of_shard(const NodeId& shard) const {
  return find_primary(members(), slots(), shard);
}

// The primary of this node's shard that owns slots. No node: there is none.
NodeId Membership::owner_in_shard() const {
  NodeId owner;
  for (const NodeId& other : slots().owners()) {
    const std::optional<MemberView> view = member(other);
    if (view && view->role.is_primary() && view->role.shard == role_.shard) owner = other;
  }
  return owner;
}

Status Membership::set_config_epoch(uint64_t epoch, TimeMs now) {
  const Status set = ownership_.set_config_epoch(epoch, members().size() > 1);
  pump(now);
  return set;
}

Result<std::optional<uint64_t>> Membership::bump_epoch(TimeMs now) {
  if (const Status may = ownership_.may_take_epoch(); !may.ok()) return may;
  const std::optional<uint64_t> epoch = ownership_.bump_epoch();
  pump(now);
  return epoch;
}

// --- roles ---------------------------------------------------------------------------------------

Status Membership::replicate(const NodeId& primary, TimeMs now) {
  if (primary == self_) return Status::invalid_argument("a node can't replicate itself");
  const std::optional<MemberView> view = member(primary);
  if (!view) return unknown_node(primary);
  if (is_front() || syntropy::is_front(**members().find(primary))) return front_has_no_data();
  if (!view->role.is_primary()) {
    return Status::invalid_argument("only a primary can be replicated, not a replica");
  }
  if (!ownership_.state().slots.empty()) {
    return Status::unavailable("this node owns slots: it can't become a replica");
  }
  introduce(now);
  if (primary != role_.primary) become_replica(primary, now);
  pump(now);
  return Status();
}

Status Membership::fail_over(FailoverMode mode, TimeMs now) {
  if (options_.place.is_witness) return Status::invalid_argument("a witness has no data to serve");
  // A new primary stores its state several times before it commits, and it would hand back afterwards.
  const bool is_too_slow = role_.primary && 2 * replication_.sync_ms >= node_timeout_ms();
  if (mode == FailoverMode::kDefault && is_too_slow) {
    ready_.store = true;  // so that the next attempt has a new measurement
    return Status::io_error("the last sync of this node's disk took " +
                            std::to_string(replication_.sync_ms) +
                            " ms, which is too slow for a primary: try again, or use another replica");
  }
  const Status started = election_.start_manual(mode, now);
  // Nobody may be left who would answer a node that has only begun to listen.
  if (started.ok() && mode == FailoverMode::kTakeover) {
    introduce(now);
    shard_.group().take_over();
  }
  election_due_ = true;
  pump(now);
  return started;
}

Status Membership::recover(const std::vector<NodeId>& lost, TimeMs now) {
  if (options_.place.is_witness) return Status::invalid_argument("a witness has no data to serve");
  if (shard_.group().leadership().has_majority)
    return Status::invalid_argument("a majority of the members follows this node");
  for (const NodeId& node : lost) {
    if (node == self_ || (is_member(node) && liveness(node) == Liveness::kAlive))
      return Status::invalid_argument("node " + node.hex() + " isn't lost: this node hears it");
  }
  if (role_.primary) {
    if (Status taken = fail_over(FailoverMode::kTakeover, now); !taken.ok()) return taken;
  }
  introduce(now);
  // No replica will take its place, so it need not wait for one.
  end_loss(now);
  is_unfit_ = false;
  tell_replication(now);
  ready_.routing_changed = true;
  shard_.group().recover();
  shard_.wake();
  Status forgotten;
  for (const NodeId& node : lost) {
    if (forgotten.ok() && is_member(node)) forgotten = forget(node, now);
  }
  pump(now);
  return forgotten;
}

void Membership::cancel_failover(TimeMs now) {
  election_.cancel_manual(now);
  pump(now);
}

void Membership::writes_paused(const LineageId& lineage, uint64_t offset, TimeMs now) {
  election_.writes_paused(lineage, offset);
  pump(now);
}

MembershipState Membership::after_reset(bool hard) const {
  MembershipState state;
  state.store = lost_data_.store();
  if (hard) {
    state.id = NodeId::random(random_);
    return state;
  }
  state.id = self_;
  state.version_bound = own_.version_bound();
  state.ownership.current_epoch = ownership_.state().current_epoch;
  state.ownership.last_vote_epoch = ownership_.state().last_vote_epoch;
  state.ownership.voted_for = ownership_.state().voted_for;
  auto own = std::make_shared<MemberRecord>();
  own->id = self_;
  constexpr KeySet gone = {EntryKey::kRole, EntryKey::kSlots, EntryKey::kForgotten};
  for (const Entry& entry : gossip_.own()->entries) {
    if (!gone.contains(entry.key)) {
      own->entries.push_back(entry);
      own->max_version = entry.version;
    }
  }
  state.own = std::move(own);
  return state;
}

// --- questions -----------------------------------------------------------------------------------

MembershipState Membership::state() const {
  MembershipState state;
  state.id = self_;
  state.store = lost_data_.store();
  state.version_bound = own_.version_bound();
  state.lost_clock = lost_data_.clock();
  state.ownership = ownership_.state();
  state.shard = shard_.group().state();
  state.witnesses = shard_.hosted().states();
  state.own = gossip_.own();
  for (const MemberRecordPtr& member : members()) {
    if (member->id != self_) state.others.push_back(member);
  }
  return state;
}

std::optional<MemberView> Membership::member(const NodeId& id) const {
  const MemberRecordPtr* found = members().find(id);
  if (found == nullptr) return std::nullopt;
  const MemberRecord& record = **found;
  MemberView view;
  view.id = id;
  // What this node is holds before it is told.
  const bool own = id == self_;
  view.address = own ? addresses_.own() : told<AddressFact>(record, EntryKey::kAddress);
  view.role = own ? role_ : told<RoleFact>(record, EntryKey::kRole);
  view.claim = told<SlotsFact>(record, EntryKey::kSlots);
  view.replication =
      own ? own_replication_fact()
          : progress_.newest(id, told<ReplicationFact>(record, EntryKey::kReplication));
  view.place = place_of(id);
  view.software = told<SoftwareFact>(record, EntryKey::kSoftware);
  view.liveness = liveness(id);
  view.contact = !own && record.entries.empty();
  view.displaced = addresses_.is_displaced(id);
  return view;
}

// As clients are told.
bool Membership::covered() const {
  const auto failed = [this](const NodeId& owner) { return detector_.is_failed(owner); };
  if (!slots().has_hints()) {
    const std::vector<NodeId> owners = slots().owners();
    return slots().complete() && std::none_of(owners.begin(), owners.end(), failed);
  }
  uint32_t slots_seen = 0;
  for (const SlotRun& run : slots().view()) {
    if (failed(run.owner)) return false;
    slots_seen += run.range.count();
  }
  return slots_seen == kSlotCount;
}

// Alone and without a vote cast by others: nobody can have replaced this node.
ClusterHealth Membership::health(TimeMs now) const {
  const bool held_back = twin_ || steps_aside() || behind_ || !joining_.may_serve(now);
  if (held_back || !detector_.may_serve(now)) return ClusterHealth::kCutOff;
  if (!options_.require_full_coverage) return ClusterHealth::kOk;
  return covered() ? ClusterHealth::kOk : ClusterHealth::kUncovered;
}

uint64_t Membership::hash() const { return gossip_.hash() + detector_.failed_hash(); }

void Membership::share_memory(const MemberList& view) {
  gossip_.share_memory(view);
  roster_.share_memory(gossip_.members());
}

bool Membership::withholds_lease(const NodeId& id) const {
  // While slots move one by one, the target's claim is always ahead of the source's.
  const auto is_resharding = [&] {
    const auto has_replaced = [&](const NodeId& owner) {
      return owner != id && shard_of(owner) == shard_of(id);
    };
    return ownership_.is_shedding(id) && slots().owns_slots(id) &&
           std::ranges::none_of(slots().owners(), has_replaced);
  };
  if ((slots().is_superseded(id) && !is_resharding()) || election_.is_open(id)) return true;
  if (!joining_.witnesses().allow_lease(id, slots())) return true;
  // It serves nothing, and may go on at any moment, when a vote to replace it is on its way.
  return is_hollow(id);
}

Presence Membership::presence_of(const NodeId& node) const {
  if (node == self_) return Presence::kInReach;
  if (liveness(node) != Liveness::kAlive) return Presence::kSilent;
  return failed(node) ? Presence::kHollow : Presence::kInReach;
}

bool Membership::is_hosted_witness(const NodeId& id) const {
  const KnownShard::Node* const node = shard_.group().known().find(id);
  return node != nullptr && node->host;
}

NodeId Membership::witness_host() const {
  const ShardConfig& config = shard_.group().state().config;
  for (const KnownShard::Node& node : shard_.group().known().nodes) {
    if (node.host && !config.is_joint() && config.contains(node.id)) return node.host;
  }
  return {};
}

NodeId Membership::primary_of(const NodeId& node) const {
  return node == self_ ? role_.primary : told_role(members(), node).primary;
}

bool Membership::is_hollow(const NodeId& node) const {
  const MemberRecordPtr* const found = members().find(node);
  return found != nullptr && is_hollow_primary(**found, slots());
}

bool Membership::failed(const NodeId& node) const {
  return detector_.is_failed(node) || !is_member(node) || is_hollow(node);
}

std::vector<ReplicaView> Membership::replicas_of(const NodeId& primary) const {
  std::vector<ReplicaView> replicas;
  for (const MemberRecordPtr& member : members()) {
    if (member->id == self_) continue;
    const RoleFact role = told<RoleFact>(*member, EntryKey::kRole);
    if (role.primary != primary) continue;
    const auto replication =
        progress_.newest(member->id, told<ReplicationFact>(*member, EntryKey::kReplication));
    replicas.push_back({member->id, replication.lineage, replication.offset, replication.complete,
                        role.no_failover, detector_.is_failed(member->id)});
  }
  return replicas;
}

PlaceFact Membership::place_of(const NodeId& node) const {
  if (node == self_) {
    PlaceFact place = options_.place;
    place.seed = seed_;
    return place;
  }
  const MemberRecordPtr* found = members().find(node);
  return found == nullptr ? PlaceFact() : told<PlaceFact>(**found, EntryKey::kPlace);
}

Preference Membership::preference_of(const NodeId& replica) const {
  const PlaceFact place = place_of(replica);
  Preference preference{place.priority};
  if (place.zone.empty()) return preference;
  for (const NodeId& owner : slots().owners()) {
    if (owner != role_.primary && place_of(owner).zone == place.zone)
      ++preference.primaries_in_zone;
  }
  return preference;
}

NodeId Membership::shard_of(const NodeId& node) const { return told_role(members(), node).shard; }

LineageId Membership::lineage_of(const NodeId& primary) const {
  const MemberRecordPtr* found = members().find(primary);
  if (found == nullptr) return LineageId();
  return told<ReplicationFact>(**found, EntryKey::kReplication).lineage;
}

}  // namespace syntropy
