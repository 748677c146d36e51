// What a node keeps of its store when it begins to follow a primary (StateStore::Keep).
//
// Thread safety: the thread of the membership. No I/O.
#pragma once

#include <algorithm>
#include <optional>

#include "membership/membership.h"
#include "server/cluster/state_store.h"

namespace syntropy {

/// At a start. A former primary may have been told before its end that its last slots are another shard's. It is that
/// shard's replica as soon as it has read its records, and its log is not of that shard.
inline StateStore::Keep joining_after_load(const StateStore::Stored& stored,
                                           const Membership& now) {
  if (stored.joining != StateStore::Keep::kLog || !now.primary() || !stored.membership.own) {
    return stored.joining;
  }
  const auto was = decode_fact<RoleFact>(stored.membership.own->value(EntryKey::kRole));
  const bool moved = was.ok() && was->shard && was->shard != now.shard();
  return moved ? StateStore::Keep::kRows : stored.joining;
}

/// When `ready` names a primary to follow, or none. `shard` and `joining` are the node's until now.
///
/// A node of the same shard has the same log, up to some point. A primary whose last slots have moved to another shard
/// has only copies, but for its set-aside entries. A node that an operator makes a replica had to be empty.
inline StateStore::Keep what_to_keep(const Membership& membership, const MembershipReady& ready,
                                     const NodeId& shard, StateStore::Keep joining,
                                     bool has_set_aside) {
  if (!*ready.follow) return StateStore::Keep::kLog;
  const std::optional<MemberView> primary = membership.member(*ready.follow);
  if (primary && primary->role.shard && primary->role.shard == shard) return joining;
  const bool has_lost_slots =
      std::ranges::contains(ready.moves, membership.self(), &SlotMove::from);
  return has_lost_slots && has_set_aside ? StateStore::Keep::kRows : StateStore::Keep::kNothing;
}

}  // namespace syntropy
