// What is asked of a Membership: the commands of operators, what the node tells of itself, and the
// questions of its owner and its cores.
#include <algorithm>
#include <utility>

#include "membership/base/announced_formats.h"
#include "membership/membership.h"
#include "membership/shard/lineage_mark.h"

namespace syntropy {
namespace {

constexpr TimeMs kMeetRetryMs = 200;
constexpr TimeMs kMinMeetMs = 1000;  // how long a meeting is tried, at least
constexpr TimeMs kHintMs = 10'000;   // how long an operator's word goes before that of gossip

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
  begin_meet(std::move(host), port, bus_port, now);
  pump(now);
  return Status();
}

void Membership::begin_meet(std::string host, uint16_t port, uint16_t bus_port, TimeMs now) {
  uint64_t token = 0;
  while (token == 0) token = random_.next();
  const TimeMs timeout_ms = std::max(kMinMeetMs, node_timeout_ms());
  pending_meets_.push_back({std::move(host), port, bus_port, token, now, now + timeout_ms});
  send_meets(now);
}

void Membership::send_meets(TimeMs now) {
  std::erase_if(pending_meets_, [now](const PendingMeet& meet) { return meet.until <= now; });
  for (PendingMeet& meet : pending_meets_) {
    if (meet.next_at > now) continue;
    meet.next_at = now + kMeetRetryMs;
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
  std::erase_if(pending_meets_,
                [&](const PendingMeet& pending) { return pending.token == meet.token; });
  if (!meet.your_host.empty() && valid_host(meet.your_host)) learn_host(meet.your_host, now);
  const bool rejoins = meet.forgotten >= joined_ && meet.forgotten != 0;
  if (rejoins) join_anew(meet.forgotten, now);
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

void Membership::join_anew(uint64_t forgotten, TimeMs now) {
  // The shard may have purged without this replica, whose election would bring deleted keys back. So
  // its copy is incomplete until it has caught up. The members of a strict shard refuse it themselves.
  if (role_.primary && !group_.is_strict()) {
    group_.lose_data();
    replication_.complete = false;
  }
  renew_join_stamp(forgotten, now);
}

void Membership::renew_join_stamp(uint64_t forgotten, TimeMs now) {
  joined_ = std::max(wall_ms_, forgotten + 1);
  introduce(now);
  tell(EntryKey::kJoined, encode_join_stamp(joined_), now);
  ready_.store = true;
}

// This node is needed, and hears that it was forgotten. Nodes that took it for FAIL, or don't know that it is
// needed, have removed it. They take nothing from it but an introduction.
void Membership::stay_member(uint64_t forgotten, TimeMs now) {
  constexpr size_t kMeets = 3;
  renew_join_stamp(forgotten, now);
  if (group_.is_strict() || (!role_.primary && health(now) != ClusterHealth::kCutOff)) return;
  size_t begun = 0;
  for (const MemberRecordPtr& member : members()) {
    const auto address = told<AddressFact>(*member, EntryKey::kAddress);
    if (member->id == self_ || address.host.empty() || detector_.is_failed(member->id)) continue;
    begin_meet(address.host, address.port, address.bus_port, now);
    if (++begun == kMeets) return;
  }
}

// It has what others need: perhaps it was elected while somebody was told to forget it.
bool Membership::needed(const NodeId& node) const {
  return (slots().owns_slots(node) || has_last_copy(node)) && !detector_.is_failed(node);
}

// Whether the node's primary has lost its data, and no other replica could take its place.
bool Membership::has_last_copy(const NodeId& node) const {
  const MemberRecordPtr* const primary = members().find(primary_of(node));
  if (primary == nullptr || group_.is_strict()) return false;
  // This node's own record doesn't say so while it listens.
  if (!((*primary)->id == self_ ? lost_data_.active() : hollow(**primary))) return false;
  const auto has_copy = [&](const NodeId& replica) {
    if (primary_of(replica) != (*primary)->id || detector_.is_failed(replica)) return false;
    const MemberView view = *member(replica);
    return view.replication.complete && !view.place.is_witness;
  };
  return has_copy(node) && std::none_of(members().begin(), members().end(), [&](const auto& other) {
           return other->id != node && has_copy(other->id);
         });
}

bool Membership::may_elect_forgotten() const {
  if (group_.counts_departed()) return true;
  const auto is_silent = [this](const NodeId& node) { return liveness(node) != Liveness::kAlive; };
  return !group_.is_strict() && forgotten_.has_any() &&
         may_elect_unseen(members(), slots(), is_silent);
}

Status Membership::forget(const NodeId& node, TimeMs now) {
  if (node == self_) return Status::invalid_argument("a node can't forget itself");
  if (node == role_.primary) return Status::invalid_argument("a replica can't forget its primary");
  const MemberRecordPtr* record = members().find(node);
  if (record == nullptr) return unknown_node(node);
  if (needed(node)) {
    return Status::invalid_argument(
        slots().owns_slots(node)
            ? "the node owns slots: move them first"
            : "the node has the last copy of its shard's data, which its primary has lost");
  }
  const uint64_t stamp = std::max(wall_ms_, join_stamp(**record));
  // Machines replace all their nodes in time. A list that went with its node would let an old node return.
  for (const NodeStamp& listed : machine_ ? forgotten_by(**record) : std::vector<NodeStamp>())
    forgotten_.add_own(listed);
  forgotten_.add_own({node, stamp});
  tell(EntryKey::kForgotten, encode(forgotten_.own()), now);
  gossip_.forget(node, stamp);
  ready_.store = true;
  pump(now);
  return Status();
}

// --- what this node tells ------------------------------------------------------------------------

void Membership::set_address(const AddressFact& address, TimeMs now) {
  addresses_.set_own(address);
  tell(EntryKey::kAddress, encode(addresses_.own()), now);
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
  if (is_full != is_disk_full(self_)) tell(EntryKey::kDiskFull, std::string(1, is_full ? 1 : 0), now);
  ready_.routing_changed = true;
}

bool Membership::is_disk_full(const NodeId& node) const {
  const MemberRecordPtr* const record = members().find(node);
  return record != nullptr && (*record)->value(EntryKey::kDiskFull) == "\1";
}

void Membership::tell_place(TimeMs now) { tell(EntryKey::kPlace, encode(place_of(self_)), now); }

void Membership::recall_machine() {
  const std::optional<MachineFact> stored = machine_fact_of(*gossip_.own());
  if (!machine_ || !machine_->front || !stored || !stored->front) return;
  machine_->front->is_founder = stored->front->is_founder;
  machine_->front->leaving = stored->front->leaving;
}

// Other nodes keep an entry until its owner writes it anew, also if the owner has left its machine.
void Membership::tell_machine(TimeMs now) {
  if (machine_ || !gossip_.own()->value(EntryKey::kMachine).empty())
    tell(EntryKey::kMachine, machine_ ? encode(*machine_) : std::string(), now);
}

void Membership::set_machine(const MachineFact& fact, TimeMs now) {
  assert(machine_ && fact.front.has_value() == is_front());
  const FrontFact before = std::exchange(machine_, fact).value_or(fact).front.value_or(FrontFact());
  const FrontFact after = fact.front.value_or(FrontFact());
  if (after.is_founder != before.is_founder || after.leaving != before.leaving) ready_.store = true;
  if (after.is_founder && members().size() == 1) introduce(now);  // as in add_slots()
  tell_machine(now);
  pump(now);
}

ReplicationFact Membership::own_replication_fact() const {
  // What a primary has is the shard's data, though its log may yet have to begin.
  const bool complete = (!role_.primary || replication_.complete) && !steps_aside();
  return {replication_.lineage, replication_.offset, complete};
}

void Membership::tell_replication(TimeMs now) {
  const ReplicationFact before = std::exchange(gossiped_, own_replication_fact());
  tell(EntryKey::kReplication, encode(gossiped_), now);
  // Offsets can wait for flow control. But the others replace a primary that is not complete.
  if (gossiped_.complete != before.complete) gossip_.flush_own(EntryKey::kReplication, now);
}

void Membership::tell_clock(TimeMs now) {
  if (joining_.listening() || replication_.clock == 0) return;
  clock_bound_ = lost_data_.next_clock_bound(clock_bound_, replication_.clock);
  tell(EntryKey::kClock, encode(clock_bound_), now);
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
    // An older version in the shard reads no notes.
    const bool has_older = has_log_ ? !group_.known().reads_terms
                                    : formats_read_by(*gossip_.own()) < FormatLevel::kTerms;
    if (progress_.take_gossip_turn(members().size(), random_, now) || is_news || has_older) {
      tell_replication(now);
      tell_clock(now);
    }
  }
  if (role_.primary) progress_.add_peer(role_.primary);
  for (const auto& [to, note] : progress_.take_notes(own, now)) {
    const MemberRecordPtr* const peer = members().find(to);
    if (peer != nullptr && formats_read_by(**peer) >= FormatLevel::kTerms)
      ready_.sends.push_back({to, note});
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
  const bool is_returning = role_.primary && group_.state().recovering && !group_.is_strict() &&
                            group_.known().reads_terms && has_forgotten(self_);
  if (is_returning) replication_.complete = false;  // see join_anew()
  const LogMark mark{replication.term, replication.offset, !replication.owes};
  if (group_.set_mark(replication.complete ? std::optional(mark) : std::nullopt)) {
    group_due_ = election_due_ = true;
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
  const bool is_due = group_.set_progress(std::move(progress));
  if (std::exchange(has_log_, true) && !is_due) return false;
  group_due_ = true;
  pump(now);
  return !ready_.empty();
}

// --- slots and epochs ----------------------------------------------------------------------------

Status Membership::add_slots(const SlotRanges& slots, TimeMs now) {
  if (is_front()) return front_has_no_data();
  const Status added = group_.is_strict() ? custodian_.add(slots) : ownership_.add_slots(slots);
  group_due_ = true;
  if (members().size() == 1) introduce(now);  // there is nobody who could know more
  pump(now);
  return added;
}

Status Membership::del_slots(const SlotRanges& slots, TimeMs now) {
  const Status deleted = ownership_.del_slots(slots, now + kHintMs);
  pump(now);
  return deleted;
}

void Membership::flush_slots(TimeMs now) {
  ownership_.flush_slots();
  pump(now);
}

Status Membership::set_slot_migrating(uint16_t slot, const NodeId& to, TimeMs now) {
  if (members().find(to) == nullptr) return unknown_node(to);
  const Status set = ownership_.set_migrating(slot, to);
  pump(now);
  return set;
}

Status Membership::set_slot_importing(uint16_t slot, const NodeId& from, TimeMs now) {
  if (members().find(from) == nullptr) return unknown_node(from);
  if (is_front()) return front_has_no_data();
  const Status set = ownership_.set_importing(slot, from);
  pump(now);
  return set;
}

void Membership::set_slot_stable(uint16_t slot, TimeMs now) {
  ownership_.set_stable(slot);
  pump(now);
}

Status Membership::set_slot_owner(uint16_t slot, const NodeId& node, TimeMs now) {
  const std::optional<MemberView> view = member(node);
  if (!view) return unknown_node(node);
  if (!view->role.is_primary()) return Status::invalid_argument("the node is not a primary");
  // Its claim is renewed with it, under an epoch that nobody agreed on: if it has been replaced, it
  // would take all of its slots back, which another has been writing to.
  const bool takes = node == self_ && !epochs().slots.contains(slot);
  if (takes && health(now) == ClusterHealth::kCutOff) {
    return Status::unavailable(
        "this node is cut off, and may have been replaced: try again when it isn't");
  }
  if (const Status may = ownership_.may_take_epoch(); node == self_ && !may.ok()) return may;
  ownership_.set_owner(slot, node, now + kHintMs);
  pump(now);
  return Status();
}

Status Membership::give_slots(const SlotRanges& slots, const NodeId& shard, TimeMs now) {
  const OwnershipState& own = epochs();
  if (role_.primary || !own.slots.contains(slots) || slots.empty()) {
    return Status::unavailable("the slots aren't this node's");
  }
  if (!own.given.empty()) return Status::unavailable("other slots are on their way already");
  if (!primary_of_shard(shard)) return Status::unavailable("the target is no primary any more");
  Status given;
  if (group_.is_strict()) {
    given = custodian_.give(slots, shard);
    group_due_ = true;
  } else {
    ownership_.give(slots, shard);
  }
  pump(now);
  return given;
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
  if (group_.is_strict()) {
    if (Status taken = custodian_.take(others, giver); !taken.ok()) return taken;
    ownership_.observe_epoch(epoch);
    group_due_ = true;
  } else if (!others.empty() && !ownership_.take(others, giver, epoch)) {
    return Status::unavailable("this node gives slots away itself");
  }
  pump(now);
  // Until the giver knows, requests wait there.
  gossip_.tell(giver);
  pump(now);
  return Status();
}

Status Membership::expect_slots(const SlotRanges& slots, const NodeId& giver, TimeMs now) {
  // The primary closes an empty shard by forgetting its members. From the first one on, no slot may come.
  if (machine_ && ownership_.state().slots.empty() &&
      group_.known().nodes.size() < kMinStrictMembers)
    return Status::unavailable(
        "a shard of machines gets its first slots when it has three members");
  Status expected = group_.is_strict() ? custodian_.expect(slots, giver) : Status();
  group_due_ = true;
  if (expected.ok()) add_spare_slots(slots, now);
  return expected;
}

void Membership::add_spare_slots(const SlotRanges& slots, TimeMs now) {
  ownership_.add_spare(slots);
  pump(now);
}

void Membership::remove_spare_slots(const SlotRanges& slots, TimeMs now) {
  ownership_.remove_spare(slots);
  custodian_.end_arriving(slots);
  group_due_ = true;
  pump(now);
}

NodeId Membership::primary_of_shard(const NodeId& shard) const {
  NodeId found;
  for (const MemberRecordPtr& member : members()) {
    const auto role = decode_fact<RoleFact>(member->value(EntryKey::kRole));
    if (!role.ok() || role->shard != shard || !role->is_primary()) continue;
    if (member->id == self_ && epochs().given_to == shard) continue;  // it has a successor
    // A primary that was replaced, and hasn't heard of it, owns nothing any more.
    if (!found || slots().owns_slots(member->id)) found = member->id;
  }
  return found;
}

// The primary of this node's shard that owns slots, other than `but`. No node: there is none.
NodeId Membership::owner_in_shard(const NodeId& but) const {
  NodeId owner;
  for (const NodeId& other : slots().owners()) {
    const std::optional<MemberView> view = other == but ? std::nullopt : member(other);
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
    group_.take_over();
  }
  election_due_ = true;
  pump(now);
  return started;
}

Status Membership::recover(const std::vector<NodeId>& lost, TimeMs now) {
  if (options_.place.is_witness) return Status::invalid_argument("a witness has no data to serve");
  if (group_.leadership().has_majority)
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
  tell_replication(now);
  ready_.routing_changed = true;
  group_.recover();
  group_due_ = true;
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
  state.version_bound = version_bound_;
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
  state.version_bound = version_bound_;
  state.lost_clock = lost_data_.clock();
  state.ownership = ownership_.state();
  state.shard = group_.state();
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

uint64_t Membership::incarnation(size_t rank) const {
  return told<IncarnationFact>(*roster_.at(rank), EntryKey::kIncarnation).incarnation;
}

bool Membership::votes(size_t rank) const { return slots().owns_slots(roster_.at(rank)->id); }

VoterSet Membership::voters() const {
  RosterCache& cached = *cache();
  if (!cached.voters || cached.electorate != slots().owners_hash()) {
    cached.electorate = slots().owners_hash();
    cached.voters = Roster::voters();
  }
  return *cached.voters;
}

std::shared_ptr<RosterCache> Membership::cache() const {
  if (roster_cache_ == nullptr) roster_cache_ = std::make_shared<RosterCache>();
  return roster_cache_;
}

void Membership::share_memory(const MemberList& view) {
  gossip_.share_memory(view);
  roster_.share_memory(gossip_.members());
}

bool Membership::lease_withheld(const NodeId& id) const {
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
  const MemberRecordPtr* member = members().find(id);
  return member != nullptr && hollow(**member);
}

// A replaced voter could give two sides of a partition a majority each. That matters only to a shard
// that merges, because a strict one has a second primary only by the votes of its own members.
bool Membership::may_be_replaced(const NodeId& id) const {
  const auto merges = [this](const NodeId& owner) { return term_of(lineage_of(owner)) == 0; };
  return election_.is_open(id) && std::ranges::any_of(slots().owners(), merges);
}

// Its vote must not make a majority with that of a primary which it may have helped to replace.
bool Membership::may_vote(TimeMs now) const {
  const bool is_in_doubt =
      !detector_.with_majority() && slots().owner_count() > 2 &&
      std::ranges::any_of(slots().owners(), [this](const auto& id) { return may_be_replaced(id); });
  return lost_data_.may_vote(now) && !is_in_doubt;
}

NodeId Membership::primary_of(const NodeId& node) const {
  if (node == self_) return role_.primary;
  const MemberRecordPtr* found = members().find(node);
  return found == nullptr ? NodeId() : told<RoleFact>(**found, EntryKey::kRole).primary;
}

// The primary that `node` follows, directly or through replicas. No node: the roles form a circle,
// because this view has the new role of one node and the old role of another.
NodeId Membership::end_of_chain(NodeId node) const {
  for (size_t steps = 0; steps < members().size(); ++steps) {
    const NodeId next = primary_of(node);
    if (!next) return node;
    node = next;
  }
  return {};
}

// A primary that tells that its copy isn't complete has lost its data, or its disk is unfit.
bool Membership::hollow(const MemberRecord& record) const {
  if (!slots().owns_slots(record.id)) return false;
  const auto replication = decode_fact<ReplicationFact>(record.value(EntryKey::kReplication));
  return replication.ok() && !replication->complete &&
         told<RoleFact>(record, EntryKey::kRole).is_primary();
}

bool Membership::is_hollow(const NodeId& node) const {
  const MemberRecordPtr* const found = members().find(node);
  return found != nullptr && hollow(**found);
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

NodeId Membership::shard_of(const NodeId& node) const {
  const MemberRecordPtr* found = members().find(node);
  return found == nullptr ? NodeId() : told<RoleFact>(**found, EntryKey::kRole).shard;
}

LineageId Membership::lineage_of(const NodeId& primary) const {
  const MemberRecordPtr* found = members().find(primary);
  if (found == nullptr) return LineageId();
  return told<ReplicationFact>(**found, EntryKey::kReplication).lineage;
}

}  // namespace syntropy
