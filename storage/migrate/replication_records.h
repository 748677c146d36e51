// The meta records of the replication log of versions 1.x. A store that has them has kept its dead rows.
// Keyspace's writer erases them (storage/upkeep/dead_row_change.h), so that its followers lose them too.
//
// Thread safety: any thread.
#pragma once

#include <string>
#include <string_view>

#include "storage/base/status.h"
#include "storage/engine/engine.h"
#include "storage/row/local_keys.h"

namespace syntropy {

/// Errors are the engine's.
inline Result<bool> has_old_replication_records(Engine& engine) {
  std::string value;
  for (const std::string_view name : {"replication/history", "replication/offset"}) {
    const Status read = engine.get(meta_key(name), ReadTier::kDisk, &value);
    if (read.ok()) return true;
    if (!read.is(StatusCode::kNotFound)) return read;
  }
  return false;
}

inline void erase_old_replication_records(EngineBatch& batch) {
  for (const std::string_view name : {"history", "offset", "committed", "entries", "salvaged"})
    batch.erase(meta_key(std::string("replication/").append(name)));
}

}  // namespace syntropy
