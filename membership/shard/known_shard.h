// KnownShard: what gossip and the failure detector say of a node's own shard.
//
// Quorums don't come from here (shard_config.h). This tells which members have left for good, and
// which nodes may join.
//
// Thread safety: a value and a pure function.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "membership/base/facts.h"
#include "membership/base/member_list.h"
#include "membership/shard/shard_config.h"
#include "membership/slots/slot_map.h"

namespace syntropy {

/// Where the others look for a node. A member that comes back with an empty folder has a new id, and the
/// seat of its old one.
struct Seat {
  uint64_t seed = 0;  // PlaceFact::seed
  std::string host = {};
  uint16_t bus_port = 0;

  /// False if either seat is not known yet.
  bool is_shared_with(const Seat& other) const;
  bool operator==(const Seat&) const = default;
};

struct KnownShard {
  struct Node {
    NodeId id;
    NodeId primary = {};     // that it replicates; no node: it is a primary
    bool silent = false;     // it is suspected or FAIL, or it is a primary that has lost its data
    bool is_hollow = false;  // it is silent only because it has lost its data
    bool is_witness = false;
    Seat seat = {};
    NodeId host = {};  // that runs this witness (hosted_witnesses.h); no node: it is a node itself
    bool operator==(const Node&) const = default;
  };

  NodeId id;
  NodeId primary = {};           // that this node replicates; no node: it is a primary
  std::vector<Node> nodes = {};  // ascending by id, with this node, whether they are up or down
  /// The primary is silent, and too few primaries are left to elect its successor. Or the primary is
  /// hollow.
  bool must_elect_alone = false;

  /// Null if the node was forgotten, or has gone to another shard.
  const Node* find(const NodeId& node) const;
  /// The other nodes that have the seat of that node, ascending. Mostly there are none.
  std::vector<NodeId> others_in_seat_of(const NodeId& node) const;

  bool operator==(const KnownShard&) const = default;
};

/// What the failure detector and gossip say of a node.
enum class Presence : uint8_t { kInReach, kHollow, kSilent };

/// The member id of the witness that `host` runs for `shard`. It differs from the host's own id, so the
/// witness stays another member if its host joins that shard.
NodeId witness_id(const NodeId& host, const NodeId& shard);
/// The inverse of witness_id().
inline NodeId host_of_witness(const NodeId& witness, const NodeId& shard) {
  return witness_id(witness, shard);
}

/// Whether the node with the role `other` may hold rows of the shard of `self`, whose role is `own`.
bool is_in_shard(const NodeId& self, const RoleFact& own, const NodeId& node,
                 const RoleFact& other);

/// `role` is that of `self`, whose record may not say so yet. The result also has the hosted witnesses of
/// `config`, and the one at `witness_host` if that names a node. Takes time in proportion to `members`.
KnownShard known_shard(const NodeId& self, const RoleFact& role, const ShardConfig& config,
                       const NodeId& witness_host, const MemberList& members, const SlotMap& slots,
                       const std::function<Presence(const NodeId&)>& presence_of);

}  // namespace syntropy
