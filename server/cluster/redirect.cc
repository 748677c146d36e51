#include "server/cluster/redirect.h"

#include "membership/membership.h"
#include "storage/keyspace/feeds/feed_board.h"
#include "storage/row/library_row.h"

namespace syntropy {
namespace {

using Kind = Redirect::Kind;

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
  crosses_slots_ = crosses_slots_ || is_feed != names_feed_;
}

void RequestKeys::add(std::string_view key) {
  if (count_++ == 0) {
    first_ = key;
    slot_ = slot_of(key);
  } else if (key != first_ && slot_of(key) != slot_) {
    crosses_slots_ = true;
  }
}

bool Redirect::is_temporary() const {
  return kind == Kind::kSlotInTransit || kind == Kind::kSlotUnserved || kind == Kind::kClusterDown || kind == Kind::kDownForWrites;
}

std::string Redirect::text(std::optional<bool> uses_tls) const {
  switch (kind) {
    case Kind::kNone:
      break;
    case Kind::kMoved:
      return "MOVED " + std::to_string(slot) + " " + to->endpoint(uses_tls);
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
    case Kind::kSlotUnserved:
      return "CLUSTERDOWN Hash slot not served";
    case Kind::kClusterDown:
      return std::string(kClusterDown);
    case Kind::kDownForWrites:
      return "CLUSTERDOWN The cluster is down and only accepts read commands";
  }
  return {};
}

Redirect redirect(const Routing& routing, const RequestKeys& keys, const RequestTerms& terms) {
  if (routing.forwards_requests) return redirect_in_set(routing, terms);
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
  if (owner->id == routing.self) {
    // Reads wait too, because a read that finds an expired key writes.
    const bool waits = routing.given.contains(slot) || routing.held.contains(slot);
    return {waits ? Kind::kSlotInTransit : Kind::kNone};
  }
  if (terms.readonly && !terms.writes && routing.primary && owner->id == routing.primary) return {};
  return {Kind::kMoved, slot, owner};
}

ClusterHealth health_for_clients(ClusterHealth health, const Routing* routing, bool may_serve) {
  if (health != ClusterHealth::kOk) return health;
  if (!may_serve) return ClusterHealth::kCutOff;
  return routing != nullptr && routing->covered ? health : ClusterHealth::kUncovered;
}

}  // namespace syntropy
