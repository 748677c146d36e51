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
#include <optional>

#include "server/cluster/state_store.h"
#include "storage/base/random.h"
#include "storage/feed/feed_recorder.h"
#include "storage/keyspace/keyspace.h"
#include "storage/merge/log_applier.h"

namespace syntropy {

/// Whether the store remembers a cluster or a replica set with other nodes. Errors are StateStore's.
inline Result<bool> knows_other_members(Engine& engine) {
  const Result<std::optional<StateStore::Stored>> stored = StateStore(engine).load();
  if (!stored.ok()) return stored.status();
  return stored->has_value() && !(*stored)->membership.others.empty();
}

/// Makes a replicated store its own writer, outside of a cluster. Errors are the engine's and
/// StateStore's.
inline Status lead_alone(Keyspace& keyspace, Random& random) {
  StateStore state(keyspace.engine());
  Result<std::optional<StateStore::Stored>> stored = state.load();
  if (!stored.ok()) return stored.status();
  // The new lineage has no term. Back in its strict shard, the member would take its log for older
  // than any other, and vote for a candidate that lacks committed writes.
  if (stored->has_value() && (*stored)->membership.shard.config.mode != Consistency::kMerge) {
    (*stored)->membership.shard.recovering = true;
    const Status saved = state.save((*stored)->membership, (*stored)->joining);
    if (!saved.ok()) return saved;
  }
  return LogApplier(keyspace).begin_lineage(LineageId::random(random));
}

/// Calls `open_engine`, whose engine has `purge` as its filter, and opens the keyspace on that engine.
/// `options.replicated` says that the node is configured as a member. Without it, a replicated store
/// leads alone. Errors are those of `open_engine`, Keyspace::open() and lead_alone().
inline Result<std::unique_ptr<Keyspace>> open_store(
    const std::function<Result<Engine*>()>& open_engine, Clock& clock, PurgePolicy& purge,
    const KeyspaceOptions& options, Random& random) {
  purge.set_mode(PurgePolicy::Mode::kNever);
  const Result<Engine*> engine = open_engine();
  if (!engine.ok()) return engine.status();
  Result<std::unique_ptr<Keyspace>> keyspace = Keyspace::open(**engine, clock, purge, options);
  if (!keyspace.ok()) return keyspace;
  install_feed_recorder(**keyspace);
  const bool is_replicated = (*keyspace)->replication_log() != nullptr;
  purge.set_mode(is_replicated ? PurgePolicy::Mode::kNever : PurgePolicy::Mode::kImmediate);
  if (!is_replicated || options.replicated) return keyspace;
  if (const Status led = lead_alone(**keyspace, random); !led.ok()) return led;
  (void)(*keyspace)->all_heard(UINT64_MAX);  // outside of a cluster there is nobody to hear of
  return keyspace;
}

}  // namespace syntropy
