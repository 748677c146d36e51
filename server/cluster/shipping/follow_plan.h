// FollowPlan: what a replica has to do before its log is a prefix of its primary's.
//
//   primary   A ------------- 1000 -- B --------- 1400
//   replica   A ------------- 1000 -- A -- 1150          a tail of 150 bytes
//                      common ---^
//
// The first rule that applies decides:
//
//   1. The primary is stale, and the replica does nothing. A primary is stale if the replica's log has a later
//      term. It is also stale if the replica would lose something by it, and has promised a later term.
//   2. The log can't bring the replica level, for a SnapshotReason. The replica installs a snapshot.
//   3. The replica has a tail. It truncates its log at the common point.
//   4. The replica goes on from its end.
//
// Thread safety: values and pure functions.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "server/cluster/shipping/message.h"
#include "storage/engine/commit_log.h"

namespace syntropy::shipping {

enum class SnapshotReason : uint8_t {
  kInstalling,       // an earlier snapshot has replaced a part of the replica's records
  kUnusableLog,      // a commit was refused, a log could not be read, or the records are wrong
  kNoSharedLineage,  // so it is with an empty replica
  kLogIsGone,        // the primary's log begins behind the common point
  kTailInTables,     // the common point is below LogState::min_truncation
};

/// For the log of the node.
std::string_view describe(SnapshotReason reason);

struct FollowPlan {
  enum class Action : uint8_t { kRefuseStalePrimary, kInstall, kTruncate, kGoOn };

  Action action = Action::kGoOn;
  /// Up to where both logs are the same. nullopt: they share no lineage.
  std::optional<uint64_t> common = {};
  /// The replica may have writes that the primary lacks. They may have to be set aside first.
  bool has_tail = false;
  std::optional<SnapshotReason> reason = {};  // set with kInstall
};

/// What a replica knows of itself.
struct ReplicaStanding {
  LogPosition position = {};
  LogState state = {};
  Term promised = 0;
  bool has_unusable_log = false;  // SnapshotReason::kUnusableLog
};

FollowPlan make_follow_plan(const LogOffer& primary, const ReplicaStanding& replica);

}  // namespace syntropy::shipping
