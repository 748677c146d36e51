// GivenSlots: when a primary gives slots away, or takes them back, without an operator.
//
//   1. A primary may gain slots while it is being replaced, so that its successor doesn't claim them. Then
//      two members of one shard own slots. The one with the lower epoch gives all of its own to the other,
//      as in a move (slots/ownership.h). It then follows the other, and hands over its writes.
//   2. Given slots come back when no node is left that could take them. Not while this node may have been
//      replaced: its new epoch would take all of its slots back from the node that writes to them.
//
// Rule 1 holds only between members of the stored config. Older versions let such a shard split for good,
// and those halves share no rows. A strict shard has its slots in its config, and needs no such rule.
//
// Thread safety: belongs to one thread. No clock, no I/O.
#pragma once

#include <cstdint>

#include "membership/base/facts.h"
#include "membership/base/member_list.h"
#include "membership/shard/shard_config.h"
#include "membership/slots/ownership.h"

namespace syntropy {

class GivenSlots {
 public:
  enum class Step : uint8_t { kNone, kGiveToOwnShard, kTakeBack };

  /// Both outlive this. `config` is the stored one of this node's shard.
  GivenSlots(const Ownership& ownership, const ShardConfig& config)
      : ownership_(ownership), config_(config) {}

  /// A node has gone or has another role, slots have changed hands, or the config has other members.
  void review() { is_due_ = true; }
  /// Whether next_step() may have something to do.
  bool is_due() const { return is_due_; }
  /// What this node, whose role is `role`, must do. If that fails, the caller calls review().
  Step next_step(const RoleFact& role, const MemberList& members, bool is_cut_off);

 private:
  bool has_successor(const RoleFact& role, const MemberList& members) const;
  bool has_receiver(const RoleFact& role, const MemberList& members) const;
  bool is_other_owner(const MemberRecord& member, const NodeId& shard) const;

  const Ownership& ownership_;
  const ShardConfig& config_;
  bool is_due_ = true;
};

}  // namespace syntropy
