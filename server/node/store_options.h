// The options of the store, as the configuration gives them.
//
// Thread safety: pure functions.
#pragma once

#include "server/config/config.h"
#include "storage/engine/durability.h"
#include "storage/engine/rocks/rocks_engine.h"

namespace syntropy {

SyncPolicy sync_policy(FsyncPolicy policy);
RocksOptions rocks_options(const StorageConfig& storage);

}  // namespace syntropy
