// WitnessChoice: which node a primary asks to host the witness of its shard (hosted_witnesses.h).
//
// Only a shard with two members gets one. Any node of another shard will do that is in reach and keeps data.
// Of two such nodes, the first of these rules that tells them apart decides:
//
//   1. It hasn't just failed to follow as this shard's witness.
//   2. It is on another host than both members. Then the shard survives the loss of any one host.
//   3. It is in another zone than both members.
//   4. It is the present choice, so a new node moves no witness without need.
//   5. Its id has the lower hash with the shard's id, which spreads the witnesses over the nodes.
//
// Thread safety: belongs to one thread. No clock, no I/O.
#pragma once

#include <functional>
#include <optional>

#include "membership/shard/shard_group.h"

namespace syntropy {

class WitnessChoice {
 public:
  /// A host that is in reach, and whose witness doesn't follow for so many leases, falls under rule 1.
  static constexpr TimeMs kMaxAbsenceLeases = 9;

  /// No node: the shard needs no witness, or no node can host it.
  const NodeId& host() const { return host_; }

  /// To be called when the shard's config or what gossip says may have changed. Takes time in proportion
  /// to `members`.
  void choose(const ShardGroup& group, const MemberList& members,
              const std::function<Presence(const NodeId&)>& presence_of);
  /// To be called after each ShardGroup::tick(). Returns whether choose() is due.
  bool watch(const ShardGroup& group, TimeMs now);

 private:
  NodeId host_;
  NodeId shunned_;                      // by rule 1
  std::optional<TimeMs> absent_since_;  // unset: the witness follows, or there is none
};

}  // namespace syntropy
