#include "membership/shard/slot_custodian.h"

#include <string>
#include <utility>

namespace syntropy {

ShardSlots SlotCustodian::claimed() const {
  const OwnershipState& own = ownership_.state();
  ShardSlots slots{own.slots.difference(own.given), own.given, own.given_to};
  slots.expect(own.spare, NodeId());  // a move may be about to grant them
  return slots;
}

bool SlotCustodian::is_settled() const {
  const ShardSlots* const committed = group_.committed_slots();
  return !group_.is_strict() || (committed != nullptr && *committed == group_.slots());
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
    return Status();
  });
}

Status SlotCustodian::give(const SlotRanges& slots, const NodeId& shard) {
  return change([&](ShardSlots& next) {
    if (!next.served.contains(slots) || !next.leaving.empty() || !is_settled()) {
      return Status::unavailable("the shard's slots are changing");
    }
    next.give(slots, shard);
    ownership_.give(slots, shard);
    return Status();
  });
}

Status SlotCustodian::expect(const SlotRanges& slots, const NodeId& giver) {
  return change([&](ShardSlots& next) {
    if (next.served.intersects(slots) || next.leaving.intersects(slots)) {
      return Status::unavailable("the shard still has some of the slots");
    }
    next.expect(slots, shard_of_(giver));
    return Status();
  });
}

void SlotCustodian::end_arriving(const SlotRanges& slots) {
  (void)change([&](ShardSlots& next) {
    next.end_arriving(slots);
    return Status();
  });
}

Status SlotCustodian::take(const SlotRanges& slots, const NodeId& giver) {
  return change([&](ShardSlots& next) {
    if (!next.may_take(slots, shard_of_(giver))) {
      return Status::unavailable("the shard doesn't expect the slots from that node");
    }
    next.take(slots);
    return Status();
  });
}

Status SlotCustodian::take_back() {
  return change([&](ShardSlots& next) {
    // The shard that has gone may have taken the slots, and passed them on.
    for (const SlotClaim& claim : ownership_.map().claims()) {
      if (is_of_other_shard(claim.member)) next.end_leaving(*claim.slots);
    }
    next.take(SlotRanges(next.leaving));
    return Status();
  });
}

bool SlotCustodian::is_of_other_shard(const NodeId& node) const {
  const NodeId shard = shard_of_(node);
  return shard && shard != group_.state().shard;
}

void SlotCustodian::trim_claim() {
  if (!group_.is_strict()) return;
  const SlotRanges own = ownership_.state().slots;
  const ShardSlots& slots = group_.slots();
  ownership_.assume(own.intersection(slots.served), own.intersection(slots.leaving),
                    slots.leaving_to);
}

bool SlotCustodian::align() {
  const ShardSlots* const committed = group_.committed_slots();
  if (committed == nullptr) return false;
  ShardSlots next = group_.slots();
  if (!next.leaving.empty()) {
    for (const NodeId& owner : ownership_.map().owners()) {
      if (is_of_other_shard(owner)) next.end_leaving(ownership_.map().slots_of(owner));
    }
  }
  // Slots that are taken back stay given until a majority knows of it.
  SlotRanges given = next.leaving;
  given.add(committed->leaving.intersection(next.served));
  const bool has_claimed =
      ownership_.assume(next.served.intersection(committed->served), given,
                        next.leaving_to ? next.leaving_to : committed->leaving_to);
  if (next == group_.slots()) return has_claimed;
  group_.change_slots(std::move(next));
  return true;
}

}  // namespace syntropy
