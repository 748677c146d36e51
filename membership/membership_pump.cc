// What the cores of a Membership have to say to each other, until none has anything more.
#include <algorithm>
#include <utility>

#include "membership/base/announced_formats.h"
#include "membership/membership.h"

namespace syntropy {
namespace {

// How many versions are reserved at once: with an entry every second, a write to the disk an hour.
constexpr EntryVersion kVersionBlock = 4096;

}  // namespace

void Membership::pump(TimeMs now) {
  notice_doubt(now);
  bool again = true;
  while (again) {
    again = pump_gossip(now);
    again = pump_detector(now) || again;
    again = pump_given(now) || again;
    again = pump_ownership(now) || again;
    again = pump_shard(now) || again;
    again = pump_election(now) || again;
  }
  notice_lapse(now);
  reserve_versions();
}

// Others hear this node, and withhold their leases.
void Membership::notice_doubt(TimeMs now) {
  const bool owner = introduced_ && !lost_data_ && !role_.primary && slots().owns_slots(self_);
  const bool lacks_leases = owner && !detector_.is_certain(now) && detector_.with_majority() &&
                            !detector_.is_failed(self_);
  if (!lacks_leases) {
    doubted_since_.reset();
  } else if (!doubted_since_) {
    doubted_since_ = now;
  }
  const bool doubted =
      doubted_since_.has_value() && now >= *doubted_since_ + options_.detector.node_timeout;
  if (std::exchange(doubted_, doubted) != doubted) election_due_ = true;
}

// Others may have taken this node's slots while it was cut off.
void Membership::notice_lapse(TimeMs now) {
  if (!detector_.is_certain(now)) {
    if (std::exchange(behind_, true)) return;
    ready_.routing_changed = true;
    gossip_.look_deep();
  } else if (behind_ && slots().owns_slots(self_) && slots().owner_count() == 1) {
    // An operator gave it all slots (TAKEOVER): nobody else has a say, or may be left to tell it.
    behind_ = false;
    ready_.routing_changed = true;
  }
}

void Membership::reserve_versions() {
  const EntryVersion told = gossip_.own()->max_version;
  if (told <= version_bound_) return;
  version_bound_ = told + kVersionBlock;
  ready_.store = true;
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
  if (!gossip_.has_ready()) roster_ = gossip_.members();
  if (std::exchange(forgotten_changed_, false)) {
    // Who is forgotten follows from what the members tell, so that all views come to the same.
    gossip_.lift_forgotten([this](const NodeId& id) { return forgotten_stamp(id) == 0; });
  }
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
  if (change.keys.contains(EntryKey::kForgotten)) {
    tellers_.erase(id);
    if (change.after != nullptr) note_teller(*change.after);
  }
  if (change.after == nullptr) {
    roster_.erase(id);
    origins_.forget(id);
    detector_.member_removed(id, now);
    ownership_.remove(id);
    ready_.removed.push_back(id);
    shards_changed_ = true;
    if (change.keys.contains(EntryKey::kForgotten)) forgotten_changed_ = true;
    ready_.store = ready_.routing_changed = election_due_ = true;
    return;
  }
  roster_.put(change.after);
  constexpr KeySet kPlace = {EntryKey::kAddress, EntryKey::kIncarnation};
  if (change.keys.intersects(kPlace)) origins_.forget(id);
  if (change.before == nullptr) {
    if (forgotten_stamp(id) == 0) {
      detector_.member_added(id, now);
    } else {
      detector_.member_returned(id, now);
    }
    ready_.store = ready_.routing_changed = true;
  }
  if (change.keys.contains(EntryKey::kIncarnation)) detector_.incarnation_changed(id, now);
  if (id == self_) return on_own_change(change, now);
  if (change.keys.contains(EntryKey::kRole)) shards_changed_ = true;
  if (change.keys.contains(EntryKey::kSuspects)) on_suspects(*change.after, now);
  if (change.keys.contains(EntryKey::kSlots)) {
    const auto fact = decode_fact<SlotsFact>(change.after->value(EntryKey::kSlots));
    if (fact.ok()) ownership_.set_claim(id, *fact, now + options_.linger_ms);
  }
  if (change.keys.contains(EntryKey::kForgotten)) {
    on_forgotten(*change.after, now);
    forgotten_changed_ = true;
  }
  constexpr KeySet kStored = {EntryKey::kAddress, EntryKey::kRole, EntryKey::kSlots,
                              EntryKey::kForgotten, EntryKey::kJoined};
  constexpr KeySet kRouting = {EntryKey::kAddress, EntryKey::kRole, EntryKey::kReplication};
  if (change.keys.intersects(kStored)) ready_.store = true;
  if (change.keys.intersects(kRouting)) ready_.routing_changed = election_due_ = true;
  constexpr KeySet kFormats = {EntryKey::kSoftware, EntryKey::kClock};
  if (change.keys.intersects(kFormats) && change.before != nullptr &&
      formats_read_by(*change.before) != formats_read_by(*change.after)) {
    ready_.store = ready_.routing_changed = true;
  }
}

// Its own word, or what the others remember of it.
void Membership::on_own_change(const MemberChange& change, TimeMs now) {
  if (introduced_) return;
  if (change.keys.contains(EntryKey::kAddress)) {
    note_elsewhere(change.after->value(EntryKey::kAddress));
  }
  const NodeId before = role_.primary;
  recall();
  if (role_.primary != before) {
    ready_.follow = role_.primary;
    ready_.store = ready_.routing_changed = election_due_ = true;
  }
  for (const Entry& entry : change.after->entries) {
    if (change.keys.contains(entry.key)) look_for_past(entry, now);
  }
  if (change.keys.contains(EntryKey::kForgotten)) keep_out_forgotten(*change.after, now);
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
    incarnation_ = *detector_ready_.raise_incarnation;
    tell_incarnation(now);
    ready_.store = true;
  }
  if (detector_ready_.suspects) {
    SuspectsFact fact;
    for (const Suspect& suspect : *detector_ready_.suspects) {
      if (fact.suspects.size() < kMaxSuspects) {
        fact.suspects.push_back({suspect.subject, suspect.incarnation});
      }
    }
    tell(EntryKey::kSuspects, encode(fact), now);
  }
  for (const Suspect& suspect : detector_ready_.failed) {
    ready_.failed.push_back(suspect.subject);
    forget_late(suspect.subject);
  }
  for (const NodeId& node : detector_ready_.refuted) {
    ready_.refuted.push_back(node);
    gossip_.exchange_with(node, now);
  }
  if (!detector_ready_.failed.empty() || !detector_ready_.refuted.empty()) {
    ready_.routing_changed = election_due_ = true;
  }
  for (FailureDetector::Outgoing& out : detector_ready_.send) {
    ready_.sends.push_back({out.to, std::move(out.message)});
  }
  gossip_.set_extra_hash(detector_.failed_hash());
  return true;
}

// Slots stay when no node is left of the shard that they were given to. Not while this node may have
// been replaced: its new epoch would take all of its slots back from who writes to them.
bool Membership::pump_given(TimeMs now) {
  if (role_.primary || epochs().given.empty()) shards_changed_ = false;
  if (!shards_changed_ || !introduced_ || health(now) == ClusterHealth::kCutOff) return false;
  shards_changed_ = false;
  for (const MemberRecordPtr& member : members()) {
    const auto role = decode_fact<RoleFact>(member->value(EntryKey::kRole));
    if (!role.ok() || role->shard == epochs().given_to) return false;
  }
  ownership_.take_back();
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
    election_due_ = true;
    for (const SlotMove& move : ownership.moves) {
      if (move.from) forget_late(move.from);
    }
  }
  if (ownership.view_changed) ready_.routing_changed = true;
  const NodeId& follow = ownership.follow;
  if (follow && follow != self_ && follow != role_.primary) become_replica(follow, now);
  return ownership.publish || !ownership.moves.empty() || static_cast<bool>(follow);
}

// Whoever missed the moment in which its slots, or those of its primary, went to a replica.
bool Membership::pump_shard(TimeMs now) {
  if (!election_due_ || !introduced_ || !ownership_.state().slots.empty()) return false;
  if (role_.primary && slots().owns_slots(role_.primary)) return false;
  NodeId owner;
  for (const NodeId& other : slots().owners()) {
    const std::optional<MemberView> view = member(other);
    if (view && view->role.is_primary() && view->role.shard == role_.shard) owner = other;
  }
  // Or its primary went to another shard.
  if (!owner && role_.primary) owner = primary_of(role_.primary);
  if (!owner || owner == self_ || owner == role_.primary) return false;
  become_replica(owner, now);
  return true;
}

bool Membership::pump_election(TimeMs now) {
  if (introduced_ && std::exchange(election_due_, false)) election_.tick(now);
  ElectionReady election = election_.take_ready();
  for (auto& [to, message] : election.send) ready_.sends.push_back({to, std::move(message)});
  for (const ElectionEvent& event : election.events) {
    if (event.kind == ElectionEvent::kWon) {
      become_primary(now);
      ready_.promoted_over = event.primary;
    }
    if (event.kind == ElectionEvent::kKept) {
      ready_.kept_epoch = event.epoch;
      doubted_ = false;  // until the others have had the time to hear of it
      doubted_since_.reset();
    }
    if (event.kind == ElectionEvent::kManualFailed) ready_.manual_failed = true;
  }
  if (election.pause_writes_until != 0) ready_.pause_writes_until = election.pause_writes_until;
  if (election.resume_writes) ready_.resume_writes = true;
  // A vote that tick() gave has to be stored before it leaves: pump_ownership() knows of that.
  return !election.events.empty() || !election.send.empty();
}

}  // namespace syntropy
