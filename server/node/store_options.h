// The options of the store, as the configuration gives them.
//
// Thread safety: no shared state.
#pragma once

#include <cstdint>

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

/// Config::kept_log_bytes() as of now, or 0 if the node has no replicas that could read its log. It asks the file
/// system.
uint64_t kept_log_bytes(const Config& config);
/// How much of that log a primary keeps for a replica that is connected and behind: a quarter of the free space,
/// from 64 MiB to 4 GiB. It asks the file system.
uint64_t max_held_log_bytes(const Config& config);

/// Warns if the store is of a version whose scripts wrote fractions as Redis 7.0 does.
/// Call it before forget_writer_of_copy().
void warn_of_old_fractions(Engine& engine);

}  // namespace syntropy
