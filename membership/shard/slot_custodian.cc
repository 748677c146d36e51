#include "membership/shard/slot_custodian.h"

#include <algorithm>
#include <string>
#include <utility>

namespace syntropy {
namespace {

// A member that hasn't told its role may be in any shard.
bool may_have_members(const NodeId& shard, const MemberList& members) {
  return std::any_of(members.begin(), members.end(), [&](const MemberRecordPtr& member) {
    const auto role = decode_fact<RoleFact>(member->value(EntryKey::kRole));
    return !role.ok() || role->shard == shard;
  });
}

// Has the routing made anew, which withheld() goes into. A hint about no slot does only that.
void note_other_view(Ownership& ownership) { ownership.hint({}, NodeId(), 0); }

}  // namespace

ShardSlots SlotCustodian::claimed() const {
  const OwnershipState& own = ownership_.state();
  ShardSlots slots{own.slots.difference(own.given), own.given, own.given_to};
  slots.expect(own.spare, NodeId());  // a move may be about to grant them
  for (const auto& [slot, target] : own.left_migrating) {
    const NodeId shard = shard_of_(target);
    if (shard && slots.served.contains(slot)) slots.split.push_back({shard, {{slot, slot}}});
  }
  for (const auto& [slot, source] : own.left_importing) {
    // Without a node, the entry stands for all slots. The first look for strays drops those without rows.
    const SlotRanges open = source ? SlotRanges{{slot, slot}} : SlotRanges::all();
    slots.orphaned.add(open.difference(own.slots));
  }
  return slots;
}

bool SlotCustodian::holds_slots() const {
  return !group_.slots().served.empty() || !group_.slots().orphaned.empty();
}

bool SlotCustodian::is_settled() const {
  const ShardSlots* const committed = group_.committed_slots();
  return committed != nullptr && *committed == group_.slots();
}

SlotRanges SlotCustodian::withheld() const {
  const OwnershipState& own = ownership_.state();
  SlotRanges slots = group_.slots().split_slots();
  // The first routing is made before the first config.
  for (const auto& [slot, target] : own.left_migrating) slots.add(SlotRange{slot, slot});
  slots = slots.intersection(own.slots);
  slots.add(own.given);
  return slots;
}

Status SlotCustodian::change(const std::function<Status(ShardSlots&)>& edit) {
  if (group_.committed_slots() == nullptr) {
    return Status::unavailable("this node doesn't lead a majority of its shard now");
  }
  ShardSlots slots = group_.slots();
  const Status edited = edit(slots);
  if (edited.ok()) group_.change_slots(std::move(slots));
  return edited;
}

Status SlotCustodian::add(const SlotRanges& slots) {
  if (const auto busy = ownership_.map().first_with_owner(slots, true)) {
    return Status::already_exists("slot " + std::to_string(*busy) + " has an owner already");
  }
  return change([&](ShardSlots& next) {
    next.take(slots);
    gained_.add(slots);
    return Status();
  });
}

Status SlotCustodian::remove(const SlotRanges& slots, TimeMs until) {
  if (ownership_.state().slots.intersects(slots)) {
    Status removed = change([&](ShardSlots& next) {
      if (next.leaving.intersects(slots)) {
        return Status::unavailable("slots " + next.leaving.text() +
                                   " are on their way to another shard");
      }
      next.orphan(slots);
      return Status();
    });
    if (!removed.ok()) return removed;
    trim_claim();
  }
  ownership_.hint(slots, NodeId(), until);
  return {};
}

void SlotCustodian::hint(uint16_t slot, const NodeId& owner, TimeMs until) {
  ownership_.hint({{slot, slot}}, owner, until);
}

Status SlotCustodian::give(const SlotRanges& slots, const NodeId& shard) {
  const Status given = change([&](ShardSlots& next) {
    if (!next.served.contains(slots) || !next.leaving.empty() || !is_settled()) {
      return Status::unavailable("the shard's slots are changing");
    }
    next.give(slots, shard);
    return Status();
  });
  if (given.ok()) trim_claim();
  return given;
}

Status SlotCustodian::expect(const SlotRanges& slots, const NodeId& giver) {
  return change([&](ShardSlots& next) {
    if (next.served.intersects(slots) || next.leaving.intersects(slots)) {
      return Status::unavailable("the shard still has some of the slots");
    }
    next.expect(slots, shard_of_(giver));
    ownership_.add_spare(slots);
    return Status();
  });
}

Status SlotCustodian::take(const SlotRanges& slots, const NodeId& giver) {
  return change([&](ShardSlots& next) {
    if (!next.may_take(slots, shard_of_(giver))) {
      return Status::unavailable("the shard doesn't expect the slots from that node");
    }
    next.take(slots);
    gained_.add(slots);
    return Status();
  });
}

Status SlotCustodian::end_split(const SlotRanges& slots) {
  return change([&](ShardSlots& next) {
    next.end_split(slots);
    note_other_view(ownership_);
    return Status();
  });
}

void SlotCustodian::note_emptied(const SlotRanges& slots) {
  ownership_.remove_spare(slots);
  // Without a lease the config keeps them, which does no harm: they have no rows.
  (void)change([&](ShardSlots& next) {
    next.end_arriving(slots);
    next.orphaned.remove(slots);
    return Status();
  });
}

Status SlotCustodian::concede(const SlotRanges& slots) {
  return change([&](ShardSlots& next) {
    next.orphan(slots.intersection(disputed_).difference(gained_));
    return Status();
  });
}

bool SlotCustodian::is_of_other_shard(const NodeId& node) const {
  const NodeId shard = shard_of_(node);
  return shard && shard != group_.state().shard;
}

SlotRanges SlotCustodian::owned_by_other_shards(const SlotRanges& slots) const {
  SlotRanges owned;
  if (slots.empty()) return owned;
  for (const NodeId& owner : ownership_.map().owners()) {
    if (is_of_other_shard(owner)) owned.add(ownership_.map().slots_of(owner).intersection(slots));
  }
  return owned;
}

void SlotCustodian::trim_claim() {
  if (group_.state().config.empty()) return;  // the first config will have what the node claims
  const SlotRanges own = ownership_.state().slots;
  const ShardSlots& slots = group_.slots();
  ownership_.assume(own.intersection(slots.served), own.intersection(slots.leaving),
                    slots.leaving_to);
}

// Slots wait for another shard to take them. They stay here if no node of that shard is left.
void SlotCustodian::end_waits(const MemberList& members, ShardSlots* next) const {
  std::erase_if(next->split, [&](const ShardSlots::Share& share) {
    return share.shard == group_.state().shard || !may_have_members(share.shard, members);
  });
  if (next->leaving.empty() || may_have_members(next->leaving_to, members)) return;
  // The shard that has gone may have taken the slots, and passed them on.
  for (const SlotClaim& claim : ownership_.map().claims()) {
    if (is_of_other_shard(claim.member)) next->end_leaving(*claim.slots);
  }
  next->take(SlotRanges(next->leaving));
}

void SlotCustodian::review_dispute(const SlotRanges& served, TimeMs now) {
  if (now >= dispute_ends_at_) reclaim();
  disputed_ =
      owned_by_other_shards(served.difference(ownership_.state().slots)).difference(gained_);
  dispute_ends_at_ = disputed_.empty() ? UINT64_MAX : std::min(dispute_ends_at_, now + kDisputeMs);
}

bool SlotCustodian::align(const MemberList& members, bool is_cut_off, TimeMs now) {
  const ShardSlots* const committed = group_.committed_slots();
  if (committed == nullptr) {
    review_dispute({}, now);
    gained_.clear();
    return false;
  }
  ownership_.forget_open_slots();  // the first config has them from claimed()
  ShardSlots next = group_.slots();
  next.end_leaving(owned_by_other_shards(next.leaving));
  if (!is_cut_off) end_waits(members, &next);
  // Slots that are taken back stay given until a majority knows of it.
  SlotRanges given = next.leaving;
  given.add(committed->leaving.intersection(next.served));
  const SlotRanges served = next.served.intersection(committed->served);
  review_dispute(served, now);
  const bool has_claimed =
      ownership_.assume(served.difference(disputed_), given,
                        next.leaving_to ? next.leaving_to : committed->leaving_to);
  gained_ = gained_.intersection(next.served).difference(served);
  if (next == group_.slots()) return has_claimed;
  if (next.split != group_.slots().split) note_other_view(ownership_);
  group_.change_slots(std::move(next));
  return true;
}

}  // namespace syntropy
