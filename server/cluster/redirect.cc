#include "server/cluster/redirect.h"

#include <algorithm>

#include "membership/membership.h"
#include "storage/keyspace/feeds/feed_board.h"
#include "storage/row/library_row.h"

namespace syntropy {
namespace {

using Kind = Redirect::Kind;

/// Null: the slot isn't on its way.
const Routing::Moving* find(const std::vector<Routing::Moving>& moving, uint16_t slot) {
  const auto at = std::find_if(moving.begin(), moving.end(),
                               [slot](const Routing::Moving& m) { return m.slot == slot; });
  return at == moving.end() ? nullptr : &*at;
}

// A request without keys reads what is here, such as DBSIZE.
Redirect redirect_keyless(const Routing& routing, const RequestTerms& terms) {
  if (!terms.writes) return {};
  if (routing.primary) return {Kind::kReadOnlyReplica};
  if (!routing.held.empty()) return {Kind::kSlotInTransit};  // FLUSHALL is about those as well
  return {terms.may_serve ? Kind::kNone : Kind::kClusterDown};
}

Redirect redirect_in_set(const Routing& routing, const RequestTerms& terms) {
  const Routing::Node* const owner = routing.owner_of(0);
  if (routing.leads_set()) return {terms.may_serve ? Kind::kNone : Kind::kNoPrimary};
  if (routing.primary && terms.readonly && !terms.writes && routing.has_copy) return {};
  if (owner == nullptr || owner->id == routing.self) return {Kind::kNoPrimary};
  return {Kind::kPrimary, 0, owner};
}

// A client learns from MOVED who owns a slot, so the reply names one that the primary has.
Redirect redirect_feed(const Routing& routing, const RequestTerms& terms) {
  if (!routing.primary) return {terms.may_serve ? Kind::kNone : Kind::kClusterDown};
  if (terms.readonly && !terms.writes) return {};
  for (uint16_t slot = 0; slot < kSlotCount; ++slot) {
    const Routing::Node* const owner = routing.owner_of(slot);
    if (owner != nullptr && owner->id == routing.primary) return {Kind::kMoved, slot, owner};
  }
  return {Kind::kSlotUnserved};
}

}  // namespace

void RequestKeys::add(std::string_view key, const FeedBoard& feeds, uint16_t db) {
  const bool is_feed = feeds.names_feed(db, key);
  if (!is_feed && !names_feed_) return add(key);
  if (count_++ == 0) {
    first_ = key;
    slot_ = library_slot();
    names_feed_ = true;
  }
  several_ = several_ || key != first_;
  crosses_slots_ = crosses_slots_ || is_feed != names_feed_;
}

void RequestKeys::add(std::string_view key) {
  if (count_++ == 0) {
    first_ = key;
    slot_ = slot_of(key);
  } else if (key != first_) {
    several_ = true;
    if (slot_of(key) != slot_) crosses_slots_ = true;
  }
}

bool Redirect::is_temporary() const {
  return kind == Kind::kSlotInTransit || kind == Kind::kKeysInTransit ||
         kind == Kind::kSlotUnserved || kind == Kind::kClusterDown || kind == Kind::kDownForWrites;
}

std::string Redirect::text(std::optional<bool> uses_tls) const {
  switch (kind) {
    case Kind::kNone:
      break;
    case Kind::kMoved:
      return "MOVED " + std::to_string(slot) + " " + to->endpoint(uses_tls);
    case Kind::kAsk:
      return "ASK " + std::to_string(slot) + " " + to->endpoint(uses_tls);
    case Kind::kPrimary:
      return "REDIRECT " + to->endpoint(uses_tls);
    case Kind::kNoPrimary:
      return "MASTERDOWN The replica set has no primary that this member can reach, so nothing was "
             "executed";
    case Kind::kCrossSlot:
      return "CROSSSLOT Keys in request don't hash to the same slot";
    case Kind::kReadOnlyReplica:
      return std::string(kReadOnlyReplica);
    case Kind::kSlotInTransit:
      return "TRYAGAIN The slot is being moved to another node";
    case Kind::kKeysInTransit:
      return "TRYAGAIN Multiple keys request during rehashing of slot";
    case Kind::kSlotUnserved:
      return "CLUSTERDOWN Hash slot not served";
    case Kind::kClusterDown:
      return std::string(kClusterDown);
    case Kind::kDownForWrites:
      return "CLUSTERDOWN The cluster is down and only accepts read commands";
  }
  return {};
}

bool moves_here(const Routing& routing, const RequestKeys& keys) {
  if (keys.empty() || keys.names_feed()) return false;
  if (routing.migrating.empty() && routing.importing.empty()) return false;
  return find(routing.migrating, keys.slot()) != nullptr ||
         find(routing.importing, keys.slot()) != nullptr;
}

Redirect redirect(const Routing& routing, const RequestKeys& keys, const RequestTerms& terms) {
  if (routing.is_set) return redirect_in_set(routing, terms);
  if (keys.empty()) return redirect_keyless(routing, terms);
  if (keys.names_feed() && !keys.crosses_slots()) return redirect_feed(routing, terms);
  const uint16_t slot = keys.slot();
  const Routing::Node* const owner = routing.owner_of(slot);
  if (owner == nullptr) return {Kind::kSlotUnserved};
  if (keys.crosses_slots()) return {Kind::kCrossSlot};
  if (!terms.may_serve || !routing.covered) {
    if (!terms.reads_when_down) return {Kind::kClusterDown};
    if (terms.writes) return {Kind::kDownForWrites};
  }
  if (terms.stays && moves_here(routing, keys)) return {};
  const bool mine = owner->id == routing.self;
  // In a strict shard a read writes too, if it finds an expired key.
  const bool is_held = (terms.writes || routing.quorum.is_strict()) && routing.held.contains(slot);
  const bool waits = routing.given.contains(slot) || is_held;
  if (mine && waits) return {Kind::kSlotInTransit};
  if (const Routing::Moving* to = find(routing.migrating, slot); mine && to != nullptr) {
    if (keys.missing() == 0) return {};
    if (keys.found() != 0) return {Kind::kKeysInTransit};
    return {Kind::kAsk, slot, &routing.nodes[to->peer]};
  }
  if (find(routing.importing, slot) != nullptr && terms.asking) {
    return {keys.several() && keys.missing() != 0 ? Kind::kKeysInTransit : Kind::kNone};
  }
  if (mine) return {};
  if (terms.readonly && !terms.writes && routing.primary && owner->id == routing.primary) return {};
  return {Kind::kMoved, slot, owner};
}

ClusterHealth health_for_clients(ClusterHealth health, const Routing* routing, bool may_serve) {
  if (health != ClusterHealth::kOk) return health;
  if (!may_serve) return ClusterHealth::kCutOff;
  return routing != nullptr && routing->covered ? health : ClusterHealth::kUncovered;
}

}  // namespace syntropy
