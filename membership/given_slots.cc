#include "membership/given_slots.h"

#include <algorithm>
#include <utility>

namespace syntropy {

GivenSlots::Step GivenSlots::next_step(const RoleFact& role, const MemberList& members,
                                       bool is_cut_off) {
  if (!std::exchange(is_due_, false) || role.primary) return Step::kNone;
  if (ownership_.state().given.empty()) {
    return has_successor(role, members) ? Step::kGiveToOwnShard : Step::kNone;
  }
  is_due_ = is_cut_off;
  return is_cut_off || has_receiver(role, members) ? Step::kNone : Step::kTakeBack;
}

bool GivenSlots::has_successor(const RoleFact& role, const MemberList& members) const {
  const NodeId& self = ownership_.self();
  if (config_.mode == Consistency::kStrict || !config_.contains(self) ||
      !ownership_.map().owns_slots(self)) {
    return false;
  }
  return std::ranges::any_of(config_.nodes(), [&](const NodeId& node) {
    const MemberRecordPtr* const member = members.find(node);
    return member != nullptr && is_other_owner(**member, role.shard) &&
           std::pair(ownership_.map().claim_of(node)->epoch, node) >
               std::pair(ownership_.config_epoch(), self);
  });
}

bool GivenSlots::has_receiver(const RoleFact& role, const MemberList& members) const {
  const NodeId& shard = ownership_.state().given_to;
  return std::any_of(members.begin(), members.end(), [&](const MemberRecordPtr& member) {
    if (shard == role.shard) return is_other_owner(*member, shard);
    const auto other = decode_fact<RoleFact>(member->value(EntryKey::kRole));
    return !other.ok() || other->shard == shard;
  });
}

// A node that has just won may have told its claim, and not yet its role.
bool GivenSlots::is_other_owner(const MemberRecord& member, const NodeId& shard) const {
  return member.id != ownership_.self() && ownership_.map().owns_slots(member.id) &&
         fact_or_default<RoleFact>(member.value(EntryKey::kRole)).shard == shard;
}

}  // namespace syntropy
