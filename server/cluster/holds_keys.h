// A node with keys joins no shard, because it would lose them.
//
// Thread safety: any thread.
#pragma once

#include "storage/keyspace/keyspace.h"

namespace syntropy {

/// Whether any database of the store has a key.
inline bool holds_keys(const Keyspace& keyspace) {
  for (uint32_t db = 0; db < keyspace.databases(); ++db) {
    if (keyspace.key_count(static_cast<uint16_t>(db)) != 0) return true;
  }
  return false;
}

}  // namespace syntropy
