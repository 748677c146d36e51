// FollowPlan: what a replica and its primary have to do before the replica's log is the primary's.
//
// Where the replica's log leaves the primary's, the replica has a *tail*: it was primary itself, or followed
// one that was not the winner. So it has if it owes rows (storage/engine/lineage.h) to a point that the primary's
// log lacks. It discards the tail first (tail/tail_verdict.h), and then copies the rows that differ.
//
// Thread safety: pure functions.
#pragma once

#include <cstdint>
#include <optional>

#include "storage/engine/lineage.h"

namespace syntropy {

struct FollowPlan {
  /// Up to where both logs are the same; nullopt: the replica's says nothing to the primary.
  std::optional<uint64_t> common;
  bool has_tail = false;
};

inline FollowPlan plan_to_follow(const LogPosition& primary, const LogPosition& replica) {
  const std::optional<uint64_t> common = primary.common_offset(replica);
  const bool has_unknown_rows = replica.owed && !primary.contains(*replica.owed);
  // A replica without a history has only rows that a copy has brought, and those are owed.
  const bool has_unknown_log = !replica.history.empty() && (!common || *common < replica.offset);
  return {.common = common, .has_tail = has_unknown_rows || has_unknown_log};
}

/// Whether all rows of the replica have come with a copy from the primary's log, which has broken off.
inline bool has_part_of_copy(const LogPosition& primary, const LogPosition& replica) {
  return replica.history.empty() && replica.owed && primary.contains(*replica.owed);
}

}  // namespace syntropy
