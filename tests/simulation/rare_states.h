// RareStates: counts the states that matter and that few seeds reach. A check proves nothing about a
// state that never comes, so a long run fails if one of them is missing (simulate_cluster.cc).
//
// Thread safety: none.
#pragma once

#include <algorithm>
#include <bitset>
#include <cstdint>
#include <iterator>
#include <string_view>
#include <utility>

namespace syntropy::testing {

enum class RareState : uint8_t {
  kPromotion,
  kPromotionWithPendingSpool,
  kPromotionOfFilledMember,
  kPromotionByHostedWitness,
  kPromotionOverHungDisk,
  kPromotionOverSlowDisk,
  kPromotionWithoutResolver,
  kCopyDuringLongWrite,
  kCatchUpFromDisk,
  kTruncation,
  kStartWhileInstalling,
  kLoopBlockedByDisk,
  kStartWithTornTail,
  kStartAfterLogSalvage,
  kStartAfterStoreSalvage,
  kDamageBesideLaggingMember,
  kCommitWithoutReplica,
  kCommitWithHostedWitness,
  kCommitWithStandingFault,
  kCommitBesideStalledShard,
  kDeletionAtReserve,
  kMemberReplaced,
  kCommittedWriteSetAside,
  kEarlyWriteSetAside,
  kWitnessReplaced,
  kRecovery,
  kPatchChain,
  kFinishedMove,
  kFlushDuringMove,
  kPurge,
  kCopyFromFeed,
  kCopyFromEndedFeed,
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

/// In the order of RareState.
inline constexpr std::pair<RareState, std::string_view> kRareStateTexts[] = {
    {RareState::kPromotion, "a promotion"},
    {RareState::kPromotionWithPendingSpool, "a promotion with a pending spool"},
    {RareState::kPromotionOfFilledMember, "a promotion of a member that has just been filled"},
    {RareState::kPromotionByHostedWitness,
     "a promotion in a shard of two while the old primary is down"},
    {RareState::kPromotionOverHungDisk, "a promotion while the old primary's disk hangs"},
    {RareState::kPromotionOverSlowDisk, "a promotion while the old primary's disk is slow"},
    {RareState::kPromotionWithoutResolver, "a promotion while DNS is down"},
    {RareState::kCopyDuringLongWrite,
     "a replica installs a snapshot while its primary has a pending spool"},
    {RareState::kCatchUpFromDisk,
     "a replica reads on from segments that its primary has written back"},
    {RareState::kTruncation, "a member cuts its log"},
    {RareState::kStartWhileInstalling, "a start in the middle of a snapshot"},
    {RareState::kLoopBlockedByDisk, "the cluster's loop waits for its disk"},
    {RareState::kStartWithTornTail, "a start with a torn tail of the log"},
    {RareState::kStartAfterLogSalvage, "a start with wal-recovery salvage"},
    {RareState::kStartAfterStoreSalvage, "a start after damage to the log has broken the tables"},
    {RareState::kDamageBesideLaggingMember, "a disk loses writes that another member has missed"},
    {RareState::kCommitWithoutReplica, "primary and witness commit without the replica"},
    {RareState::kCommitWithHostedWitness, "primary and hosted witness commit without the replica"},
    {RareState::kCommitWithStandingFault,
     "a commit while a fault has stood for five node timeouts"},
    {RareState::kCommitBesideStalledShard,
     "a commit while another shard has had none for five node timeouts"},
    {RareState::kDeletionAtReserve, "a deletion commits while full disks refuse other writes"},
    {RareState::kMemberReplaced, "a member comes back with an empty folder, as a new node"},
    {RareState::kCommittedWriteSetAside, "a committed write is set aside"},
    {RareState::kEarlyWriteSetAside, "a write with an early reply is set aside"},
    {RareState::kWitnessReplaced, "a shard gives its witness to another host"},
    {RareState::kRecovery, "a shard is recovered without its majority"},
    {RareState::kPatchChain, "a patch chain in the write-ahead log"},
    {RareState::kFinishedMove, "a move of slots comes to its end"},
    {RareState::kFlushDuringMove, "a shard is flushed while slots move"},
    {RareState::kPurge, "a replica's compaction drops a dead row"},
    {RareState::kCopyFromFeed, "a copy from a feed equals the store"},
    {RareState::kCopyFromEndedFeed, "a copy from a feed equals the store after a shard has ended"},
    {RareState::kRelayAnsweredByReceipt, "a relayed request is answered by its receipt"},
    {RareState::kRelayRepeated, "a relayed request runs again at the next primary"},
    {RareState::kRelayWatchMoved, "a watching client moves to the next primary"},
    {RareState::kRelayNoSuccessor, "a relayed client is closed: no next primary"},
    {RareState::kRelayIndirect, "a relayed client is closed: the primary has changed twice"},
    {RareState::kRelayReportLost, "a relayed client is closed: the last report is lost"},
    {RareState::kRelayNotRepeatable, "a relayed client is closed: its requests can't run again"},
};
static_assert(std::size(kRareStateTexts) == kRareStateCount &&
              std::ranges::is_sorted(kRareStateTexts));

constexpr std::string_view describe(RareState state) {
  return kRareStateTexts[static_cast<size_t>(state)].second;
}

}  // namespace syntropy::testing
