// ShardConfig: the members, the lease and the slots of a shard, as data, and the quorums that follow.
//
// The members change in two steps (joint consensus: Ongaro and Ousterhout, USENIX ATC 2014, section
// 6). In between, a config has two sets of members, and every quorum must hold in both.
//
//   members   majority   half      A majority must hold a write. Half of the members is the smallest
//         2          2      1      number that meets every majority.
//         3          2      2
//         4          3      2
//         5          3      3
//
//   config := term:varint version:varint ids ids      the members, then the former members
//             [format:u8=2 lease_ms:varint slots]     unless it has no members; shard_slots.h
//   ids    := count:varint id:20*                     ascending; count <= kMaxShardMembers
//   Check: the empty config is 00 00 00 00.
//
// Thread safety: values.
#pragma once

#include <compare>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "membership/base/node_id.h"
#include "membership/shard/shard_slots.h"
#include "storage/base/coding.h"

namespace syntropy {

/// Names one node's time as the leader of its shard. The upper 32 bits count rounds, and the lower
/// ones come from the node's id, so no two nodes ask for the same term. 0: none.
using Term = uint64_t;

/// A higher term is ill-formed, so that next_term() never wraps around.
inline constexpr Term kMaxTerm = uint64_t{1} << 63;
/// Further replicas follow the primary, and don't count in its quorums.
inline constexpr size_t kMaxShardMembers = 256;

constexpr uint64_t round_of(Term term) { return term >> 32; }
/// Whether one node has asked for both terms.
constexpr bool is_of_same_node(Term a, Term b) { return ((a ^ b) & UINT32_MAX) == 0; }
/// The term of `node` in the round after that of `highest`.
Term next_term(Term highest, const NodeId& node);

/// A shard with exactly so many members takes in a hosted witness (hosted_witnesses.h) as a further one.
inline constexpr size_t kMembersWithHostedWitness = 2;
inline constexpr uint64_t kMaxLeaseMs = UINT32_MAX;

/// Orders the configs of a shard. The greater one replaces the other.
struct ConfigStamp {
  Term term = 0;         // of the leader that wrote the config
  uint64_t version = 0;  // counts that leader's changes
  auto operator<=>(const ConfigStamp&) const = default;
};

struct ShardConfig {
  using NodeTest = std::function<bool(const NodeId&)>;

  ConfigStamp stamp = {};
  std::vector<NodeId> members = {};  // ascending; empty: the shard has no config yet
  std::vector<NodeId> former = {};   // ascending; empty: no change is under way
  uint64_t lease_ms = 0;             // for which a member binds itself to its leader
  ShardSlots slots = {};

  bool empty() const { return members.empty(); }
  bool is_joint() const { return !former.empty(); }
  /// The nodes of both sets, ascending.
  std::vector<NodeId> nodes() const;
  /// Whether the node is in either set.
  bool contains(const NodeId& node) const;

  /// Whether `test` holds for a majority of each set. False for the empty config.
  bool has_majority(const NodeTest& test) const;
  /// Whether `test` holds for a majority of each set, or for half of it with `self` among them. False
  /// for the empty config.
  bool has_half(const NodeTest& test, const NodeId& self) const;
  /// Whether `test` holds for every node of both sets. False for the empty config.
  bool has_all(const NodeTest& test) const;
  /// The highest value that a majority of each set reaches. 0 for the empty config.
  uint64_t majority_value(const std::function<uint64_t(const NodeId&)>& value_of) const;

  bool operator==(const ShardConfig&) const = default;
};

void encode(const ShardConfig& config, std::string* out);
/// Reads to the end. False if the bytes are not what encode() writes, or what a release wrote. The
/// config of a 1.x shard that merged writes reads as the empty one, because it names no slots.
bool decode_shard_config(ByteReader* reader, ShardConfig* config);

}  // namespace syntropy
