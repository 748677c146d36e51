// The tick in which a slot move or a purge changes rows.
//
// Thread safety: any thread that may wait for the disk.
#pragma once

#include "storage/base/status.h"
#include "storage/keyspace/tick.h"

namespace syntropy {

/// Calls `fill(tick)` under the keyspace's lock, and commits if that returns ok. Clients that wait for the
/// lock go first. kUnavailable: this node doesn't lead, or holds back such writes for a moment.
template <class Fill>
Status commit_in_background(Keyspace& keyspace, const Fill& fill) {
  Tick tick(keyspace);
  tick.begin_command(
      0, ReadTier::kDisk);  // what is drained is dead, and no clock expires anything else
  tick.begin_background_write();
  tick.store_to_write().take_foreign_rows();
  const Status filled = fill(tick);
  return filled.ok() ? tick.commit() : filled;
}

}  // namespace syntropy
