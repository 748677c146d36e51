#include "membership/membership.h"

#include <algorithm>
#include <utility>

namespace syntropy {
namespace {

// Where nobody answers (GossipMode::kPush), a node that starts again speaks after so many messages.
constexpr int kEnoughPushes = 20;
// How long a node with an empty disk waits for the memory of a majority, once anybody has spoken to
// it as to one that he knows; and how long it waits for somebody who does.
constexpr TimeMs kMemoryTimeouts = 4;
constexpr TimeMs kMostPatienceMs = 1000;
// How far above the store's clock the bound is that this node tells.
constexpr uint64_t kClockAheadMs = 10'000;
// How many have to answer a node whose disk knows the others, before it speaks: one alone may not have
// heard yet what it did last, or have forgotten it himself, and its own word puts an end to theirs.
constexpr size_t kWitnesses = 3;

MemberList stored_members(const MembershipState& state) {
  MemberList members;
  if (state.own != nullptr) members.put(state.own);
  for (const MemberRecordPtr& member : state.others) members.put(member);
  return members;
}

SlotMap stored_map(const MembershipState& state) {
  SlotMap map;
  for (const MemberRecordPtr& member : state.others) {
    const Result<SlotsFact> fact = decode_fact<SlotsFact>(member->value(EntryKey::kSlots));
    if (fact.ok()) map.set_claim(member->id, fact->epoch, fact->slots);
  }
  return map;
}

bool is_answer(const GossipMessage& message) {
  return std::holds_alternative<GossipAck>(message) || std::holds_alternative<GossipAgree>(message);
}

// An answer that says all that its sender knows and we didn't.
bool tells_all(const GossipMessage& message) {
  const auto* ack = std::get_if<GossipAck>(&message);
  return ack != nullptr ? ack->deep && !ack->more : std::holds_alternative<GossipAgree>(message);
}

ElectionOptions election_options(const MembershipOptions& options) {
  ElectionOptions election = options.election;
  election.node_timeout_ms = static_cast<uint32_t>(options.detector.node_timeout);
  return election;
}

}  // namespace

bool MembershipReady::empty() const {
  return !store && sends.empty() && meets.empty() && !follow && !promoted_over && kept_epoch == 0 &&
         moves.empty() && failed.empty() && refuted.empty() && removed.empty() &&
         !routing_changed && pause_writes_until == 0 && !resume_writes && !manual_failed &&
         !forgotten && seen_host.empty() && elsewhere.host.empty();
}

void MembershipReady::clear() {
  store = routing_changed = resume_writes = manual_failed = forgotten = false;
  sends.clear();
  meets.clear();
  follow.reset();
  promoted_over = NodeId();
  kept_epoch = 0;
  moves.clear();
  failed.clear();
  refuted.clear();
  removed.clear();
  pause_writes_until = 0;
  seen_host.clear();
  elsewhere = {};
}

Membership::Membership(const MembershipOptions& options, const MembershipState& state,
                       Random& random, TimeMs now)
    : Membership(options, state, stored_members(state), stored_map(state), random, now) {
  introduced_ = false;
  lost_clock_ = state.lost_clock;
  gossip_.listen(now);
  look_for_other_store(now);
  // A life that was told of before goes on, and nobody knows more of it than the disk.
  const bool told = state.own != nullptr && !state.own->entries.empty();
  const bool known = told || !state.ownership.slots.empty();
  blank_ = !known && state.others.empty();
  if (!state.others.empty()) witnesses_.await(self_, patience_until());
  if (known && state.others.empty() && !lost_data_) introduce(now);
  pump(now);
}

Membership::Membership(const MembershipOptions& options, const MembershipState& state,
                       const MemberList& view, SlotMap map, Random& random, TimeMs now)
    : options_(options),
      self_(state.id),
      store_(state.store),
      told_store_(state.store),
      random_(random),
      gossip_(options.gossip, state.id, random, now),
      detector_(options.detector, state.id, *this, random),
      ownership_(state.id, state.ownership, std::move(map)),
      election_(ownership_, *this, random, election_options(options)),
      version_bound_(state.version_bound),
      began_(now),
      introduced_(true) {
  ownership_.allow_replica_migration(options.allow_replica_migration);
  gossip_.set_avoided([this](const NodeId& id) { return detector_.is_failed(id); });
  gossip_.start_with(view);
  roster_ = gossip_.members();
  for (const MemberRecordPtr& member : members()) note_teller(*member);
  detector_.start(now);
  recall();
  const MemberList told = members();
  for (const MemberRecordPtr& member : told) keep_out_forgotten(*member, now);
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
  if (const auto told = decode_fact<IncarnationFact>(own.value(EntryKey::kIncarnation));
      told.ok()) {
    incarnation_ = told->incarnation;
  }
  if (const auto told = decode_fact<AddressFact>(own.value(EntryKey::kAddress)); told.ok()) {
    if (!given_address_) address_ = *told;
    if (given_address_ && given_address_->host.empty()) address_.host = told->host;
  }
  if (const auto told = decode_fact<ForgottenFact>(own.value(EntryKey::kForgotten)); told.ok()) {
    // Beside those that it was told to forget before it heard what the others remember.
    for (const NodeStamp& stamp : told->forgotten) note_forgotten(stamp);
  }
  joined_ = std::max(joined_, join_stamp(own));
}

// Tells all that a member tells. From then on the record has every key. Before, it is what others
// tell of it: what an older disk says of itself would be taken for news.
void Membership::introduce(TimeMs now) {
  if (introduced_) return;
  introduced_ = true;
  gossip_.speak(version_bound_, now);
  ++incarnation_;
  tell(EntryKey::kStore, encode(StoreFact{told_store_}), now);
  tell(EntryKey::kAddress, encode(address_), now);
  tell_incarnation(now);
  tell_role(now);
  tell(EntryKey::kSoftware, encode(SoftwareFact{options_.software}), now);
  tell_slots(now);
  tell(EntryKey::kSuspects, encode(SuspectsFact{}), now);
  tell(EntryKey::kForgotten, encode(ForgottenFact{forgotten_}), now);
  tell(EntryKey::kJoined, encode_join_stamp(joined_), now);
  tell_replication(now);
  tell_clock(now);
  ready_.store = true;
}

void Membership::tell(EntryKey key, std::string_view value, TimeMs now) {
  if (introduced_) gossip_.set_own(key, value, now);
}

void Membership::tell_role(TimeMs now) { tell(EntryKey::kRole, encode(role_), now); }

void Membership::tell_slots(TimeMs now) { tell(EntryKey::kSlots, encode(ownership_.claim()), now); }

void Membership::tell_incarnation(TimeMs now) {
  tell(EntryKey::kIncarnation, encode(IncarnationFact{incarnation_}), now);
}

void Membership::tell_replication(TimeMs now) {
  // What a primary has is the shard's data, though its log may yet have to begin.
  const bool complete = (!role_.primary || replication_.complete) && !lost_data_;
  tell(EntryKey::kReplication,
       encode(ReplicationFact{replication_.lineage, replication_.offset, complete}), now);
}

void Membership::tell_clock(TimeMs now) {
  if (!introduced_ || replication_.clock == 0) return;
  const auto told = decode_fact<ClockFact>(gossip_.own()->value(EntryKey::kClock));
  const auto after = [this](uint64_t ms) {
    const HlcStamp stamp = hlc_stamp(hlc_ms(replication_.clock) + ms, 0);
    return std::max(std::min(stamp, kLastStamp), lost_clock_);
  };
  if (told.ok() && told->bound >= after(kClockAheadMs / 2)) return;
  tell(EntryKey::kClock, encode(ClockFact{after(kClockAheadMs)}), now);
}

void Membership::become_primary(TimeMs now) {
  role_changed_ = true;
  role_.primary = NodeId();
  if (!role_.shard) role_.shard = NodeId::random(random_);
  ownership_.set_primary(role_.primary);
  ready_.follow = NodeId();
  ready_.store = true;
  ready_.routing_changed = true;
  election_due_ = true;
  tell_role(now);
}

void Membership::become_replica(const NodeId& primary, TimeMs now) {
  role_changed_ = true;
  role_.primary = primary;
  if (const std::optional<MemberView> view = member(primary); view && view->role.shard) {
    role_.shard = view->role.shard;
  }
  end_loss(now);
  ownership_.set_primary(primary);
  ready_.follow = primary;
  ready_.promoted_over = NodeId();
  ready_.store = true;
  ready_.routing_changed = true;
  election_due_ = true;
  tell_role(now);
  tell_replication(now);
}

// --- what happens --------------------------------------------------------------------------------

bool Membership::takes_from(const NodeId& from, TimeMs now) {
  // Most of what comes is a heartbeat of a neighbour: that is known at a glance.
  if (detector_.watches(from)) return true;
  if (from == self_) return false;
  if (members().find(from) != nullptr) return true;
  const bool lost = !introduced_ && (blank_ || members().size() == 1);
  if (!lost || forgotten_stamp(from) != 0 || !gossip_.add_contact(from, now)) return false;
  if (!stranger_at_) {
    stranger_at_ = now;
    witnesses_.await(self_, now + patience());
  }
  return true;
}

void Membership::step(const NodeId& from, const Message& message, std::string_view from_host,
                      TimeMs now) {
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
    if (tells_all(*gossip)) {
      behind_ = false;
      told_all_ = true;
      witnesses_.heard(from);
    }
    // Whoever answers has told what it remembers of this node beyond its disk.
    if (!introduced_) {
      pump(now);
      if (heard_enough(from, *gossip, now)) introduce(now);
    }
  } else if (const auto* detector = std::get_if<DetectorMessage>(&message)) {
    detector_.step(from, *detector, now);
  } else if (introduced_) {
    const auto& election = std::get<ElectionMessage>(message);
    if (may_vote(now) || !std::holds_alternative<VoteRequest>(election)) {
      election_.step(from, election, now);
    }
  }
  pump(now);
}

TimeMs Membership::patience() const {
  return std::min(options_.detector.node_timeout, kMostPatienceMs);
}

bool Membership::heard_enough(const NodeId& from, const GossipMessage& message, TimeMs now) {
  if (is_answer(message)) {
    answered_.insert(from);
    if (!stranger_at_) {
      if (met_at_) return now >= *met_at_ + patience();
      return answered_.size() >= std::min(kWitnesses, members().size() - 1) ||
             now >= patience_until();
    }
    // With its disk it lost what it had told: one who answers may be behind himself, or have lost
    // his as well.
    if (!told_all_) return false;
    const std::vector<NodeId> owners = slots().owners();
    if (owners.empty()) return now >= *stranger_at_ + patience();
    const auto answered = std::count_if(owners.begin(), owners.end(), [this](const NodeId& owner) {
      return owner == self_ || answered_.contains(owner);
    });
    return static_cast<size_t>(answered) > owners.size() / 2 ||
           now >= *stranger_at_ + kMemoryTimeouts * options_.detector.node_timeout;
  }
  return options_.gossip.mode == GossipMode::kPush && ++pushes_heard_ >= kEnoughPushes;
}

// Others wait for their leases, so this isn't left to the random choice of the rounds.
void Membership::ask_witness(TimeMs now) {
  const std::vector<NodeId> missing = witnesses_.missing(slots());
  if (missing.empty()) return;
  gossip_.look_deep();
  gossip_.exchange_with(missing[random_.below(missing.size())], now);
}

void Membership::tick(TimeMs now) {
  witnesses_.tick(now);
  if (gossip_.next_deadline() <= now) {
    ask_witness(now);
    gossip_.tick(now);
  }
  if (detector_.next_deadline() <= now) detector_.tick(now);
  if (ownership_.next_deadline() <= now) ownership_.tick(now);
  if (election_.next_deadline() <= now) election_due_ = true;
  send_meets(now);
  end_sparing(now);
  patience_ended_ = patience_ended_ || now >= patience_until();
  check_lost_data(now);
  pump(now);
}

TimeMs Membership::next_deadline() const {
  TimeMs next =
      std::min({gossip_.next_deadline(), detector_.next_deadline(), ownership_.next_deadline(),
                witnesses_.next_deadline(), introduced_ ? election_.next_deadline() : UINT64_MAX});
  for (const PendingMeet& meet : pending_meets_) next = std::min(next, meet.next_at);
  for (const auto& [node, until] : spared_) next = std::min(next, until);
  if (lost_data_) next = std::min(next, lost_data_check_);
  if (!introduced_ && !patience_ended_) next = std::min(next, patience_until());
  if (doubted_since_ && !doubted_) {
    next = std::min(next, *doubted_since_ + options_.detector.node_timeout);
  }
  return next;
}

void Membership::take_ready(MembershipReady& into) {
  into.clear();
  std::swap(into, ready_);
}

void Membership::lose_time(TimeMs span, TimeMs now) {
  detector_.lose_time(span, now);
  pump(now);
}

void Membership::unreachable(const NodeId& node, TimeMs now) {
  if (members().find(node) == nullptr) return;
  detector_.unreachable(node, now);
  pump(now);
}

void Membership::set_options(const MembershipOptions& options, TimeMs now) {
  options_ = options;
  detector_.set_node_timeout(options.detector.node_timeout, now);
  election_.set_options(election_options(options));
  ownership_.allow_replica_migration(options.allow_replica_migration);
  role_.no_failover = options.election.replica_no_failover;
  tell_role(now);
  election_due_ = true;
  pump(now);
}

}  // namespace syntropy
