// SlotCustodian: keeps the claim of a strict shard's leader (membership/slots/ownership.h) equal to the
// slots in the shard's config (shard_slots.h).
//
// Commands and moves change the config. The claim follows once a majority has stored a gain, and at
// once after a loss. If an outdated claim of another node takes a slot, the leader claims it again.
//
// Invariant: while the leader has its lease, it serves no slot that isn't served in both the committed
// and the next config.
//
// Errors: kUnavailable if this node doesn't lead with a lease, or as each function says.
//
// Thread safety: belongs to one thread. ShardGroup::tick() must follow each change.
#pragma once

#include <functional>

#include "membership/shard/shard_group.h"
#include "membership/slots/ownership.h"
#include "storage/base/status.h"

namespace syntropy {

class SlotCustodian {
 public:
  /// No node: the node's shard is unknown.
  using ShardOf = std::function<NodeId(const NodeId& node)>;

  /// Both outlive this.
  SlotCustodian(Ownership& ownership, ShardGroup& group, ShardOf shard_of)
      : ownership_(ownership), group_(group), shard_of_(std::move(shard_of)) {}

  /// ShardWishes::claimed.
  ShardSlots claimed() const;
  /// Whether the shard is strict, and serves slots. Its nodes then follow no primary of another shard.
  bool holds_slots() const { return group_.is_strict() && !group_.slots().served.empty(); }
  /// Whether a majority has stored every change of the slots. True unless the shard is strict.
  bool is_settled() const;

  /// kAlreadyExists: a slot has an owner.
  Status add(const SlotRanges& slots);
  /// kUnavailable: the slots aren't served here, or others are leaving.
  Status give(const SlotRanges& slots, const NodeId& shard);
  /// Rows of the slots are about to come from `giver`.
  Status expect(const SlotRanges& slots, const NodeId& giver);
  /// The slots won't come. Without a lease it does nothing.
  void end_arriving(const SlotRanges& slots);
  /// kUnavailable: the slots aren't expected from `giver`.
  Status take(const SlotRanges& slots, const NodeId& giver);
  /// Nobody is left who could take the slots that are leaving.
  Status take_back();

  /// The node has won its primary's claim, which may be out of date.
  void trim_claim();
  /// To be called after each ShardGroup::tick(). Returns whether the claim or the group has changed.
  bool align();

 private:
  Status change(const std::function<Status(ShardSlots&)>& edit);
  bool is_of_other_shard(const NodeId& node) const;

  Ownership& ownership_;
  ShardGroup& group_;
  const ShardOf shard_of_;
};

}  // namespace syntropy
