#include "server/cluster/opening/lone_store.h"

#include <cassert>
#include <optional>

#include "membership/base/facts.h"
#include "membership/base/machine_fact.h"
#include "server/cluster/state_store.h"
#include "server/system/logger.h"
#include "storage/merge/log_applier.h"

namespace syntropy {
namespace {

Status check_can_leave(const MembershipState& state, const Keyspace& keyspace, IfMember if_member) {
  if (state.own != nullptr && is_front(*state.own)) {
    return Status::invalid_argument(
        "this folder belongs to a machine, and its data is in the folder 'nodes': start it with "
        "'machine yes'");
  }
  if (state.own != nullptr &&
      fact_or_default<PlaceFact>(state.own->value(EntryKey::kPlace)).is_witness) {
    return Status::invalid_argument(
        "this store belongs to the witness of a replica set, and has no data: start it with the "
        "options of its set, or give this node an empty 'dir'");
  }
  // It would speak for its whole site, so the other sites would purge what the other members lack.
  if (keyspace.site().is_linked()) {
    return Status::invalid_argument(
        "this store belongs to a member of a linked site, and can't serve alone: start it with the "
        "options of its replica set or cluster. For a single node with these keys, restore a "
        "backup");
  }
  if (if_member == IfMember::kLeave) return {};
  return Status::invalid_argument(
      "this store belongs to a member of a replica set or a cluster, which may go on without it. "
      "Start it with its options, such as 'replica-set' and 'seeds', or 'cluster-enabled yes'. To "
      "make it a single node for good, start it once with --leave-set yes");
}

// True: the store is a member's, and may leave.
Result<bool> must_leave(Keyspace& keyspace, IfMember if_member) {
  const Result<std::optional<StateStore::Stored>> stored = StateStore(keyspace.engine()).load();
  if (!stored.ok()) return stored.status();
  const MembershipState state = stored->value_or(StateStore::Stored()).membership;
  if (state.others.empty() && state.ownership.slots.empty()) return false;
  const Status can_leave = check_can_leave(state, keyspace, if_member);
  return can_leave.ok() ? Result<bool>(true) : can_leave;
}

}  // namespace

Status check_lone_store(Keyspace& keyspace, IfMember if_member) {
  return must_leave(keyspace, if_member).status();
}

Status lead_alone(Keyspace& keyspace, IfMember if_member, Random& random) {
  assert(keyspace.replication_log() != nullptr);
  const Result<bool> leaves = must_leave(keyspace, if_member);
  if (!leaves.ok()) return leaves.status();
  if (*leaves) {
    // First, so that no crash leaves a member whose log has a lineage that its shard never agreed on.
    if (Status erased = StateStore(keyspace.engine()).erase(); !erased.ok()) return erased;
    logger().warn(
        "this node has left its replica set or cluster, with the keys that it had. If other "
        "members "
        "go on, remove it there with 'syntropy cluster remove'");
  }
  return LogApplier(keyspace).begin_lineage(LineageId::random(random));
}

}  // namespace syntropy
