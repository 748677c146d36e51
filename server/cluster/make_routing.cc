#include "server/cluster/make_routing.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "server/cluster/broadcasts.h"
#include "server/cluster/node_name.h"

namespace syntropy {
namespace {

// The nodes are in the order of their ids, as the members are.
uint16_t index_of(const Routing& routing, const NodeId& id) {
  const auto at = std::lower_bound(
      routing.nodes.begin(), routing.nodes.end(), id,
      [](const Routing::Node& node, const NodeId& wanted) { return node.id < wanted; });
  if (at == routing.nodes.end() || at->id != id) return Routing::kNobody;
  return static_cast<uint16_t>(at - routing.nodes.begin());
}

// In blocks of a fixed size, which the compiler turns into vector stores.
void fill_owner(Routing& routing, SlotRange range, uint16_t index) {
  constexpr size_t kBlock = 32;
  uint16_t* at = &routing.owner[range.first];
  size_t left = range.count();
  for (; left >= kBlock; left -= kBlock) at = std::fill_n(at, kBlock, index);
  std::fill_n(at, left, index);
}

void add_zones(const Membership& membership, Quorum* quorum) {
  const std::vector<NodeId>& missing = membership.group().leadership().missing;
  const auto follows = [&](const NodeId& node) { return std::ranges::count(missing, node) == 0; };
  if (membership.primary() ||
      std::ranges::any_of(shard_places(membership).in_other_zones, follows)) {
    quorum->zones = quorum->majority;
  } else {
    quorum->zones = quorum->all == Quorum::State::kAwaited ? quorum->all : Quorum::State::kMissing;
  }
}

// A witness keeps no rows, and this node's own disk has a rule of its own.
void add_room(const Membership& membership, Quorum* quorum) {
  const Leadership& leadership = membership.group().leadership();
  const auto has_room = [&](const NodeId& node) {
    return node == membership.self() || membership.is_hosted_witness(node) ||
           !membership.is_disk_full(node) || membership.place_of(node).is_witness;
  };
  const auto follows = [&](const NodeId& node) {
    return std::ranges::count(leadership.missing, node) == 0;
  };
  const ShardConfig& config = leadership.config;
  quorum->all_have_room = config.empty() || config.has_all(has_room);
  quorum->majority_has_room =
      !config.has_majority(follows) ||
      config.has_majority([&](const NodeId& node) { return follows(node) && has_room(node); });
}

Routing::Members count_members(const Membership& membership) {
  const auto is_node = [&](const NodeId& member) { return !membership.is_hosted_witness(member); };
  const ShardConfig& led = membership.group().leadership().config;
  Routing::Members members;
  members.count = static_cast<size_t>(
      std::ranges::count_if(led.is_joint() ? led.former : led.members, is_node));
  members.witness = client_address(membership, membership.witness_host());
  return members;
}

}  // namespace

ShardPlaces shard_places(const Membership& membership) {
  const std::string zone = membership.place_of(membership.self()).zone;
  ShardPlaces places;
  for (const KnownShard::Node& node : membership.group().known().nodes) {
    if (node.id == membership.self()) continue;
    const PlaceFact place = membership.place_of(node.id);
    const bool is_apart =
        zone.empty() || place.zone.empty()
            ? locate_member(membership, node.id).address.host != membership.address().host
            : place.zone != zone;
    if (place.is_witness || membership.is_hosted_witness(node.id)) {
      places.witnesses.push_back(node.id);
    } else if (is_apart) {
      places.in_other_zones.push_back(node.id);
    }
  }
  return places;
}

std::shared_ptr<Routing> make_routing(const Membership& membership, const RoutingOptions& options,
                                      const SlotRanges& held, uint64_t generation, Quorum quorum) {
  auto routing = std::make_shared<Routing>();
  routing->self = membership.self();
  routing->generation = generation;
  routing->config_epoch = membership.epochs().config_epoch;
  routing->primary = membership.primary();
  for (const MemberRecordPtr& member : membership.members()) {
    if (routing->nodes.size() == Routing::kNobody) break;
    Routing::Node node;
    node.id = member->id;
    const auto address = decode_fact<AddressFact>(member->value(EntryKey::kAddress));
    if (address.ok()) {
      node.host = address->host;
      node.port = address->port;
      if (options.prefers_hostnames) node.hostname = address->hostname;
    }
    node.place = membership.place_of(member->id);
    node.is_complete =
        fact_or_default<ReplicationFact>(member->value(EntryKey::kReplication)).complete;
    node.is_disk_full = membership.is_disk_full(member->id);
    node.failed = membership.liveness(member->id) == Liveness::kFailed;
    const auto role = decode_fact<RoleFact>(member->value(EntryKey::kRole));
    if (role.ok()) node.primary = role->primary;
    routing->nodes.push_back(std::move(node));
  }
  routing->owner.fill(Routing::kNobody);
  // As clients are told: a slot that its owner has just handed on has the next one.
  uint32_t served = 0;
  for (const SlotRun& run : membership.slots().view()) {
    const uint16_t index = index_of(*routing, run.owner);
    fill_owner(*routing, run.range, index);
    if (index != Routing::kNobody && !routing->nodes[index].failed) served += run.range.count();
  }
  // As in Redis, a cluster in which no slot is served is down, whatever the option says.
  routing->covered = options.full_coverage ? served == kSlotCount : served != 0;
  routing->given = membership.custodian().withheld();
  routing->held = held;
  routing->quorum = std::move(quorum);
  add_zones(membership, &routing->quorum);
  add_room(membership, &routing->quorum);
  routing->members = count_members(membership);
  routing->forwards_requests = options.forwards_requests;
  return routing;
}

void add_addresses(const Routing& routing, ReplicationStatus* status) {
  for (const Routing::Node& node : routing.nodes) {
    if (node.id == routing.primary) {
      status->primary.host = node.host;
      status->primary.port = node.port;
    }
    for (ReplicationStatus::Replica& replica : status->replicas) {
      if (replica.id != node.id) continue;
      replica.host = node.host;
      replica.port = node.port;
    }
  }
}

}  // namespace syntropy
