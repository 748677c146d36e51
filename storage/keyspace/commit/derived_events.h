// What the record of a commit (change_record.h) means for keys (key_changes.h).
//
// The record says what has changed, not by which command. So a derived event is the plainest one that has
// this effect: "set" for APPEND, "lrem" for LPOP. Several changes of one commit count as one.
//
// Thread safety: as the tick.
#pragma once

#include <cstdint>

#include "storage/keyspace/tick_store.h"

namespace syntropy {

/// The rows that a commit replaces.
enum class OldRows : uint8_t {
  kIntact,       // the batch is not written yet
  kOverwritten,  // they may have been changed in place, so the only events are those of expiry
};

/// Completes TickStore::changes(), after the tick's rows are counted and before they are dropped.
void derive_key_changes(TickStore& store, OldRows old_rows);

}  // namespace syntropy
