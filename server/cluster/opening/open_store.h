// How a node opens its store. The server and the simulations both use this.
//
// Invariants
//   1. Whether dead rows must stay is a fact of the store. An engine compacts as soon as it is open, so no dead
//      row is dropped until the store has said that it is no site's.
//   2. A start that is refused leaves a member's log as it is. An engine that starts alone begins a lineage
//      without a term, and takes all of its log for committed. So a member's store is judged as a follower.
//
// Thread safety: one thread, before anything else uses the store.
#pragma once

#include <functional>
#include <memory>

#include "server/cluster/opening/lone_store.h"
#include "storage/base/random.h"
#include "storage/keyspace/keyspace.h"

namespace syntropy {

struct StoreOpening {
  /// The node is configured as a member of a replica set or a cluster.
  bool is_member = false;
  /// False: the node's own file is known to have no cluster state. That saves opening the engine twice.
  bool may_have_identity = true;
  IfMember if_member = IfMember::kRefuse;  // unless `is_member`
};

/// Opens the engine with that LoggedEngineOptions::is_member. A second call ends the engine of the first one.
using OpenEngine = std::function<Result<Engine*>(bool as_member)>;

/// The engine has a log, and `purge` as its filter. A member's keyspace is a follower, and any other one is alone.
/// Errors are those of `open_engine`, check_lone_store() and Keyspace::open().
Result<std::unique_ptr<Keyspace>> open_store(const OpenEngine& open_engine, Clock& clock,
                                             PurgePolicy& purge, const KeyspaceOptions& options,
                                             const StoreOpening& opening, Random& random);

}  // namespace syntropy
