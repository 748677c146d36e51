// SlotCustodian: keeps the claim of a shard's leader (membership/slots/ownership.h) equal to the slots
// in the shard's config (shard_slots.h).
//
// Commands and moves change the config. The claim follows once a majority has stored a gain, and at
// once after a loss.
//
// If the claim of another shard takes a served slot, that slot is *disputed*. The leader doesn't serve
// it, and its mover asks the other shard (server/cluster/moves/leftovers.h). Mostly the claim is outdated,
// and the leader claims the slot again. But an operator may have assigned the slot twice, for example
// while this shard was forgotten. The leader then concedes it.
//
// Invariant: while the leader has its lease, it serves no slot that isn't served in both the committed
// and the next config.
//
// Errors: kUnavailable if this node doesn't lead with a lease, or as each function says.
//
// Thread safety: belongs to one thread. ShardGroup::tick() must follow each change.
#pragma once

#include <functional>

#include "membership/base/member_list.h"
#include "membership/shard/shard_group.h"
#include "membership/slots/ownership.h"
#include "storage/base/status.h"

namespace syntropy {

class SlotCustodian {
 public:
  /// No node: the node's shard is unknown.
  using ShardOf = std::function<NodeId(const NodeId& node)>;

  /// Without an answer from the other shard, the leader claims disputed slots again after this time.
  static constexpr TimeMs kDisputeMs = 1000;

  /// Both outlive this.
  SlotCustodian(Ownership& ownership, ShardGroup& group, ShardOf shard_of)
      : ownership_(ownership), group_(group), shard_of_(std::move(shard_of)) {}

  /// ShardWishes::claimed.
  ShardSlots claimed() const;
  /// Whether the shard serves slots, or has orphaned rows. Its nodes then follow no primary of another
  /// shard.
  bool holds_slots() const;
  /// Whether this node leads with a lease, and a majority has stored every change of the slots.
  bool is_settled() const;
  /// The slots that this node claims and doesn't serve, because they are given away or split.
  SlotRanges withheld() const;
  const SlotRanges& disputed() const { return disputed_; }

  /// kAlreadyExists: a slot has an owner in this view.
  Status add(const SlotRanges& slots);
  /// CLUSTER DELSLOTS. The shard's own slots become orphaned. Those of other shards have no owner in
  /// this view until `until`, or until their claim changes. kUnavailable: one of them is leaving.
  Status remove(const SlotRanges& slots, TimeMs until);
  /// CLUSTER SETSLOT NODE for a slot of another shard: this view has that owner until `until`, or until
  /// gossip brings a new one.
  void hint(uint16_t slot, const NodeId& owner, TimeMs until);

  /// kUnavailable: the slots aren't served here, or others are leaving.
  Status give(const SlotRanges& slots, const NodeId& shard);
  /// Rows of the slots are about to come from `giver`. They are spare until the slots are taken.
  Status expect(const SlotRanges& slots, const NodeId& giver);
  /// kUnavailable: the slots aren't expected from `giver`.
  Status take(const SlotRanges& slots, const NodeId& giver);
  /// The shard serves the slots with the keys that it has, though they are split.
  Status end_split(const SlotRanges& slots);

  /// These slots of other shards have rows here.
  void add_spare(const SlotRanges& slots) { ownership_.add_spare(slots); }
  /// No rows of the slots are left here. So they aren't spare, arriving or orphaned any more.
  void note_emptied(const SlotRanges& slots);

  /// Another shard has confirmed that it serves the slots. Those that are disputed become orphaned.
  Status concede(const SlotRanges& slots);
  /// The other shard has not confirmed that it serves the disputed slots.
  void reclaim() { gained_.add(disputed_); }

  /// The node has won its primary's claim, which may be out of date.
  void trim_claim();
  /// To be called after each ShardGroup::tick(). Slots that wait for a shard without `members` are served
  /// here again, unless this node `is_cut_off`. Returns whether the claim or the group has changed.
  bool align(const MemberList& members, bool is_cut_off, TimeMs now);
  /// When ShardGroup::tick() and align() must be called at the latest. UINT64_MAX: nothing is disputed.
  TimeMs next_deadline() const { return dispute_ends_at_; }

 private:
  Status change(const std::function<Status(ShardSlots&)>& edit);
  SlotRanges owned_by_other_shards(const SlotRanges& slots) const;
  void end_waits(const MemberList& members, ShardSlots* next) const;
  void review_dispute(const SlotRanges& served, TimeMs now);
  bool is_of_other_shard(const NodeId& node) const;

  Ownership& ownership_;
  ShardGroup& group_;
  const ShardOf shard_of_;
  SlotRanges gained_;  // to be claimed whoever else claims them; emptied by that claim
  SlotRanges disputed_;
  TimeMs dispute_ends_at_ = UINT64_MAX;
};

}  // namespace syntropy
