// KnownShard: what gossip and the failure detector say of a node's own shard.
//
// Quorums don't come from here (shard_config.h). This tells which members have left for good, and
// which nodes are the members of a shard that has no config.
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
    bool operator==(const Node&) const = default;
  };

  NodeId id;
  NodeId primary = {};           // that this node replicates; no node: it is a primary
  std::vector<Node> nodes = {};  // ascending by id, with this node, whether they are up or down
  bool reads_terms = true;       // all of them read FormatLevel::kTerms
  /// The primary is silent, and too few primaries are left to elect its successor. But most shards
  /// have their primary or most of their nodes in reach, so a successor could serve. Or the
  /// shard is strict, and its primary is hollow.
  bool must_elect_alone = false;

  /// Null if the node was forgotten, or has gone to another shard.
  const Node* find(const NodeId& node) const;
  /// The other nodes that have the seat of that node, ascending. Mostly there are none.
  std::vector<NodeId> others_in_seat_of(const NodeId& node) const;

  bool operator==(const KnownShard&) const = default;
};

/// What the failure detector and gossip say of a node.
enum class Presence : uint8_t { kInReach, kHollow, kSilent };

/// Whether the node with the role `other` may hold rows of the shard of `self`, whose role is `own` and
/// whose stored config is `config`.
bool is_in_shard(const NodeId& self, const RoleFact& own, const NodeId& node, const RoleFact& other,
                 const ShardConfig& config, const SlotMap& slots);

/// `role` is that of `self`, whose record may not say so yet. In a strict shard, a node that can't read
/// terms is silent. Takes time in proportion to `members`.
KnownShard known_shard(const NodeId& self, const RoleFact& role, const ShardConfig& config,
                       const MemberList& members, const SlotMap& slots,
                       const std::function<Presence(const NodeId&)>& presence_of);

/// Whether most nodes are silent in most shards that have slots. Takes time in proportion to `members`.
bool are_most_shards_silent(const MemberList& members, const SlotMap& slots,
                            const std::function<bool(const NodeId&)>& is_silent);

/// Whether the silent nodes could elect a primary among themselves. That needs the votes of most shards,
/// and a shard has one there if a silent node claims its slots, or if most of its nodes are silent.
/// Takes time in proportion to `members`.
bool may_elect_unseen(const MemberList& members, const SlotMap& slots,
                      const std::function<bool(const NodeId&)>& is_silent);

}  // namespace syntropy
