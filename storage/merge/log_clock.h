// LogClock: a position of the replication log, and a stamp that divides the writes before it from those after it.
//
// Thread safety: any thread. It waits for the commit that is under way.
#pragma once

#include "storage/base/hlc.h"
#include "storage/engine/lineage.h"
#include "storage/keyspace/keyspace.h"
#include "storage/log/replication_log.h"

namespace syntropy {

struct LogClock {
  LogPosition position;
  /// The shard's writes beyond the position have greater stamps. 0: a replica has received none since its start.
  HlcStamp stamp = 0;
};

/// The keyspace is replicated.
inline LogClock read_log_clock(Keyspace& keyspace) {
  LogClock clock;
  keyspace.between_commits([&] {
    const ReplicationLog& log = *keyspace.replication_log();
    const VersionClock& versions = keyspace.shared().versions;
    // A replica's own clock may be ahead of its primary's.
    clock = {log.position(), log.writer() ? versions.last() : versions.newest_remote()};
  });
  return clock;
}

}  // namespace syntropy
