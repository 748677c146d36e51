// The options of the store, as the configuration gives them.
//
// Thread safety: no shared state.
#pragma once

#include "server/cluster/opening/lone_store.h"
#include "server/config/config.h"
#include "storage/engine/durability.h"
#include "storage/engine/rocks/rocks_engine.h"

namespace syntropy {

SyncPolicy sync_policy(FsyncPolicy policy);
RocksOptions rocks_options(const StorageConfig& storage);
inline IfMember if_member(const Config& config) {
  return config.cluster.leaves_set ? IfMember::kLeave : IfMember::kRefuse;
}

/// Warns if the store is of a version whose scripts wrote fractions as Redis 7.0 does.
/// Call it before forget_writer_of_copy().
void warn_of_old_fractions(Engine& engine);

}  // namespace syntropy
