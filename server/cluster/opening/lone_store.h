// Whether a store may be written by a process that is no member of a replica set or a cluster.
//
// The other members of a store go on without it. So if it served alone, it would grant their locks again,
// and lose its own writes when it returned. A *member's store* is one that knows other nodes or owns slots.
//
// Invariant: a member's store takes no write outside of its shard before it has forgotten that shard. It
// then has keys and no identity, and such a node joins nothing (membership/formation/formation.h).
//
// Thread safety: one thread, before anything else uses the store.
#pragma once

#include <cstdint>

#include "storage/base/status.h"
#include "storage/engine/engine.h"

namespace syntropy {

enum class IfMember : uint8_t {
  kRefuse,
  kLeave,  // the option `leave-set`
};

/// What leave_shard() would refuse, as kInvalidArgument with the next step. It changes nothing. Other
/// errors are StateStore's.
Status check_lone_store(Engine& engine, IfMember if_member);

/// If the store is a member's, makes it forget its shard, durably. Errors are those of check_lone_store() and of
/// the engine.
Status leave_shard(Engine& engine, IfMember if_member);

}  // namespace syntropy
