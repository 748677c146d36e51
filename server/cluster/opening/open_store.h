// How a node opens its store. The server and the simulations both use this.
//
// Invariant: whether other nodes hold copies of the rows is a fact of the store. Options can make a
// store a replicated one, but never the reverse. An engine compacts as soon as it is open, so no dead
// row is dropped until the store has said that it is not replicated.
//
// Thread safety: one thread, before anything else uses the store.
#pragma once

#include <functional>
#include <memory>

#include "server/cluster/opening/lone_store.h"
#include "storage/base/random.h"
#include "storage/feed/feed_recorder.h"
#include "storage/keyspace/keyspace.h"

namespace syntropy {

/// Calls `open_engine`, whose engine has `purge` as its filter, and opens the keyspace on that engine.
/// `options.replicated` says that the node is configured as a member. Without it, the store leads alone.
/// Errors are those of `open_engine`, Keyspace::open() and lead_alone().
inline Result<std::unique_ptr<Keyspace>> open_store(
    const std::function<Result<Engine*>()>& open_engine, Clock& clock, PurgePolicy& purge,
    const KeyspaceOptions& options, Random& random, IfMember if_member = IfMember::kRefuse) {
  purge.set_mode(PurgePolicy::Mode::kNever);
  const Result<Engine*> engine = open_engine();
  if (!engine.ok()) return engine.status();
  Result<std::unique_ptr<Keyspace>> keyspace = Keyspace::open(**engine, clock, purge, options);
  if (!keyspace.ok()) return keyspace;
  install_feed_recorder(**keyspace);
  const bool is_replicated = (*keyspace)->replication_log() != nullptr;
  purge.set_mode(is_replicated ? PurgePolicy::Mode::kNever : PurgePolicy::Mode::kImmediate);
  if (!is_replicated || options.replicated) return keyspace;
  if (const Status led = lead_alone(**keyspace, if_member, random); !led.ok()) return led;
  return keyspace;
}

}  // namespace syntropy
