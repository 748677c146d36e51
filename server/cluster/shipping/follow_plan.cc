#include "server/cluster/shipping/follow_plan.h"

#include <cassert>
#include <utility>

#include "server/cluster/replication/term_lineage.h"

namespace syntropy::shipping {
namespace {

std::optional<SnapshotReason> need_of_snapshot(const LogOffer& primary,
                                               const ReplicaStanding& replica,
                                               std::optional<uint64_t> common) {
  if (replica.state.is_installing) return SnapshotReason::kInstalling;
  if (replica.has_unusable_log) return SnapshotReason::kUnusableLog;
  if (!common) return SnapshotReason::kNoSharedLineage;
  if (*common < primary.begin) return SnapshotReason::kLogIsGone;
  if (*common < replica.state.min_truncation) return SnapshotReason::kTailInTables;
  return std::nullopt;
}

}  // namespace

std::string_view describe(SnapshotReason reason) {
  switch (reason) {
    case SnapshotReason::kInstalling:
      return "an earlier copy has not ended";
    case SnapshotReason::kUnusableLog:
      return "its data differ from the primary's, or a part of the log is damaged";
    case SnapshotReason::kNoSharedLineage:
      return "its log has nothing in common with the primary's";
    case SnapshotReason::kLogIsGone:
      return "the primary's log doesn't reach back far enough";
    case SnapshotReason::kTailInTables:
      return "its tables have writes that the primary lacks";
  }
  std::unreachable();
}

FollowPlan make_follow_plan(const LogOffer& primary, const ReplicaStanding& replica) {
  assert(!primary.position.history.empty());
  FollowPlan plan{.common = primary.position.common_offset(replica.position)};
  plan.has_tail = !plan.common || *plan.common < replica.position.offset;
  plan.reason = need_of_snapshot(primary, replica, plan.common);
  if (plan.reason) {
    plan.action = FollowPlan::Action::kInstall;
  } else if (plan.has_tail) {
    plan.action = FollowPlan::Action::kTruncate;
  }

  const Term term = term_of(primary.position);
  // The later leader may have committed the tail with this replica's acknowledgement.
  const bool is_replaced = term < term_of(replica.position);
  // To append does no harm, because each acknowledgement names the promise. But the candidate that has the promise
  // may have the tail too, or may need this replica whole for its majority.
  const bool is_challenged = term < replica.promised && plan.action != FollowPlan::Action::kGoOn;
  if (is_replaced || is_challenged) return {.action = FollowPlan::Action::kRefuseStalePrimary};
  return plan;
}

}  // namespace syntropy::shipping
