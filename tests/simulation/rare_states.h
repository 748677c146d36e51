// RareStates: counts the states that matter and that few seeds reach. A check proves nothing about a
// state that never comes, so a long run fails if one of them is missing (simulate_cluster.cc).
//
// Thread safety: none.
#pragma once

#include <bitset>
#include <cstdint>
#include <string_view>

namespace syntropy::testing {

enum class RareState : uint8_t {
  kPromotion,
  kPromotionWithPendingSpool,
  kPromotionOfFilledMember,
  kPromotionBesideOldVersion,
  kPromotionOverHungDisk,
  kPromotionOverSlowDisk,
  kPromotionWithoutResolver,
  kCopyDuringLongWrite,
  kLoopBlockedByDisk,
  kStartWithTornTail,
  kStartAfterLogSalvage,
  kStartAfterStoreSalvage,
  kDamageBesideLaggingMember,
  kCommitWithoutReplica,
  kCommitWithStandingFault,
  kDeletionAtReserve,
  kMemberReplaced,
  kCommittedWriteSetAside,
  kTransactionSetAside,
  kMostDisksLost,
  kPatchChain,
  kFinishedMove,
  kPurge,
  kCopyFromFeed,
  kRelayAnsweredByReceipt,
  kRelayRepeated,
  kRelayWatchMoved,
  kRelayNoSuccessor,
  kRelayIndirect,
  kRelayReportLost,
  kRelayNotRepeatable,
  kCount,
};

inline constexpr size_t kRareStateCount = static_cast<size_t>(RareState::kCount);
/// Those that one seed has reached.
using RareStates = std::bitset<kRareStateCount>;

constexpr std::string_view describe(RareState state) {
  switch (state) {
    case RareState::kPromotion:
      return "a promotion";
    case RareState::kPromotionWithPendingSpool:
      return "a promotion with a pending spool";
    case RareState::kPromotionOfFilledMember:
      return "a promotion of a member that has just been filled";
    case RareState::kPromotionBesideOldVersion:
      return "a promotion while a node runs an older version";
    case RareState::kPromotionOverHungDisk:
      return "a promotion while the old primary's disk hangs";
    case RareState::kPromotionOverSlowDisk:
      return "a promotion while the old primary's disk is slow";
    case RareState::kPromotionWithoutResolver:
      return "a promotion while DNS is down";
    case RareState::kCopyDuringLongWrite:
      return "a replica copies rows while its primary has a pending spool";
    case RareState::kLoopBlockedByDisk:
      return "the cluster's loop waits for its disk";
    case RareState::kStartWithTornTail:
      return "a start with a torn tail of the log";
    case RareState::kStartAfterLogSalvage:
      return "a start with wal-recovery salvage";
    case RareState::kStartAfterStoreSalvage:
      return "a start after damage to the log has broken the tables";
    case RareState::kDamageBesideLaggingMember:
      return "a disk loses writes that another member has missed";
    case RareState::kCommitWithoutReplica:
      return "primary and witness commit without the replica";
    case RareState::kCommitWithStandingFault:
      return "a commit while a fault has stood for five node timeouts";
    case RareState::kDeletionAtReserve:
      return "a deletion commits while full disks refuse other writes";
    case RareState::kMemberReplaced:
      return "a member comes back with an empty folder, as a new node";
    case RareState::kCommittedWriteSetAside:
      return "a strict shard has set a committed write aside";
    case RareState::kTransactionSetAside:
      return "a transaction is set aside";
    case RareState::kMostDisksLost:
      return "most members of a strict shard have lost writes at once";
    case RareState::kPatchChain:
      return "a patch chain in the write-ahead log";
    case RareState::kFinishedMove:
      return "a move of slots comes to its end";
    case RareState::kPurge:
      return "a deletion is purged";
    case RareState::kCopyFromFeed:
      return "a copy from a feed equals the store";
    case RareState::kRelayAnsweredByReceipt:
      return "a relayed request is answered by its receipt";
    case RareState::kRelayRepeated:
      return "a relayed request runs again at the next primary";
    case RareState::kRelayWatchMoved:
      return "a watching client moves to the next primary";
    case RareState::kRelayNoSuccessor:
      return "a relayed client is closed: no next primary";
    case RareState::kRelayIndirect:
      return "a relayed client is closed: the primary has changed twice";
    case RareState::kRelayReportLost:
      return "a relayed client is closed: the last report is lost";
    case RareState::kRelayNotRepeatable:
      return "a relayed client is closed: its requests can't run again";
    case RareState::kCount:
      break;
  }
  return {};
}

}  // namespace syntropy::testing
