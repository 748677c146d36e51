// CommitPoint: up to where a primary's log is on a majority of its shard, and on all members.
//
// A follower's offset counts only if the follower has promised the leader's term, and isn't
// recovering (membership/shard/shard_group.h). The primary itself counts with its whole log here. Its own
// sync limits the result afterwards (server/cluster/shipping/primary.h).
//
// Thread safety: values and pure functions.
#pragma once

#include <cassert>
#include <cstdint>
#include <optional>

#include "membership/shard/leadership.h"
#include "server/config/write_acks.h"

namespace syntropy {

/// What a reply waits for.
struct Copies {
  /// An offset that is never committed: the request's slot has left while it ran.
  static constexpr uint64_t kSlotHasLeft = UINT64_MAX;

  WriteAcks acks = WriteAcks::kOne;  // kOne: it doesn't wait
  Term term = 0;                     // in which its request was admitted
  uint64_t offset = 0;               // of the log
  uint32_t replies = 1;              // of so many clients wait for the same
};

struct CommitPoint {
  /// Of a shard of one: whatever its log will hold.
  static constexpr uint64_t kWholeLog = UINT64_MAX - 1;

  Term term = 0;                          // Leadership::term
  std::optional<uint64_t> majority = {};  // unset: nothing is known to be there, not even offset 0
  std::optional<uint64_t> all = {};
  std::optional<uint64_t> zones = {};  // on a majority, and in a second zone

  /// `acks` is not kOne.
  const std::optional<uint64_t>& of(WriteAcks acks) const {
    assert(acks != WriteAcks::kOne);
    if (acks == WriteAcks::kZones) return zones;
    return acks == WriteAcks::kAll ? all : majority;
  }
  bool operator==(const CommitPoint&) const = default;
};

/// What `node` has acknowledged in its present session. Unset: nothing that counts in this term.
std::optional<uint64_t> counted_offset(const NodeId& node, const Leadership& leadership,
                                       const LogProgress& progress);

/// By what the followers have acknowledged in their present sessions.
CommitPoint commit_point(const NodeId& self, const Leadership& leadership,
                         const LogProgress& progress);

}  // namespace syntropy
