#include "membership/lost_claims.h"

#include "membership/base/facts.h"

namespace syntropy {

void LostClaims::on_change(const MemberChange& change) {
  if (!change.keys.contains(EntryKey::kSlots)) return;
  lost_.erase(change.id());
  if (change.before == nullptr || change.after == nullptr) return;
  const auto epoch_of = [](const MemberRecord& record) {
    return fact_or_default<SlotsFact>(record.value(EntryKey::kSlots)).epoch;
  };
  const auto shard_of = [](const MemberRecord& record) {
    return fact_or_default<RoleFact>(record.value(EntryKey::kRole)).shard;
  };
  // After CLUSTER RESET the epoch falls too, and the node is in a new shard.
  if (epoch_of(*change.after) < epoch_of(*change.before) &&
      shard_of(*change.after) == shard_of(*change.before)) {
    lost_.emplace(change.id(), *change.before->find(EntryKey::kSlots));
  }
}

std::vector<MemberDelta> LostClaims::reminders(const MemberList& members,
                                               const SlotMap& slots) const {
  std::vector<MemberDelta> deltas;
  for (auto [id, entry] : lost_) {
    const MemberRecordPtr* const member = members.find(id);
    const SlotRanges claimed = fact_or_default<SlotsFact>(*entry.value).slots;
    if (member == nullptr || !slots.first_with_owner(claimed, false)) continue;
    // Under the present version, so that the member ignores it once it has claimed anything else.
    entry.version = (*member)->find(EntryKey::kSlots)->version;
    deltas.push_back({id, entry.version - 1, {entry}, nullptr});
  }
  return deltas;
}

}  // namespace syntropy
