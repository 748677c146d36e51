#include "server/cluster/opening/lone_store.h"

#include <optional>

#include "membership/base/facts.h"
#include "membership/base/machine_fact.h"
#include "server/cluster/state_store.h"
#include "server/system/logger.h"
#include "storage/engine/commit_log.h"
#include "storage/keyspace/sites/site_state.h"

namespace syntropy {
namespace {

Status check_can_leave(const MembershipState& state, Engine& engine, IfMember if_member) {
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
  SiteState site;
  if (Status loaded = site.load(engine); !loaded.ok()) return loaded;
  // It would speak for its whole site, so the other sites would purge what the other members lack.
  if (site.is_linked()) {
    return Status::invalid_argument(
        "this store belongs to a member of a linked site, and can't serve alone: start it with the "
        "options of its replica set or cluster. For a single node with these keys, restore a "
        "backup");
  }
  if (engine.log() != nullptr && engine.log()->state().is_installing) {
    return Status::invalid_argument(
        "this store belongs to a member that was copying its primary's data, and has only a part "
        "of it: start it with the options of its replica set or cluster, or use the folder of "
        "another member");
  }
  if (if_member == IfMember::kLeave) return {};
  return Status::invalid_argument(
      "this store belongs to a member of a replica set or a cluster, which may go on without it. "
      "Start it with its options, such as 'replica-set' and 'seeds', or 'cluster-enabled yes'. To "
      "make it a single node for good, start it once with --leave-set yes");
}

// True: the store is a member's, and may leave.
Result<bool> must_leave(Engine& engine, IfMember if_member) {
  const Result<std::optional<StateStore::Stored>> stored = StateStore(engine).load();
  if (!stored.ok()) return stored.status();
  const MembershipState state = stored->value_or(StateStore::Stored()).membership;
  if (state.others.empty() && state.ownership.slots.empty()) return false;
  const Status can_leave = check_can_leave(state, engine, if_member);
  return can_leave.ok() ? Result<bool>(true) : can_leave;
}

}  // namespace

Status check_lone_store(Engine& engine, IfMember if_member) {
  return must_leave(engine, if_member).status();
}

Status leave_shard(Engine& engine, IfMember if_member) {
  const Result<bool> leaves = must_leave(engine, if_member);
  if (!leaves.ok() || !*leaves) return leaves.status();
  if (Status erased = StateStore(engine).erase(); !erased.ok()) return erased;
  logger().warn(
      "this node has left its replica set or cluster, with the keys that it had. If other members "
      "go on, remove it there with 'syntropy cluster remove'");
  return {};
}

}  // namespace syntropy
