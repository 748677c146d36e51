// The Redis commands that do what a commit does, for replicas that follow by PSYNC.
//
// They are derived from the rows, not from what clients sent. So they cover every source of change alike:
// commands, scripts, expiry, eviction, merges, a primary's log, the embedded API. Their size follows
// the change, not the value, except that a string in one row is sent whole.
//
// Thread safety: as the tick.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "storage/keyspace/commit/commit_view.h"

namespace syntropy {

/// A ReplicaFeed::Translator (server/services/replica_feed.h). Ends the tick's last command, and may read the disk.
std::optional<std::string> commands_of_commit(const CommitView& commit,
                                              std::optional<uint16_t>* selected,
                                              uint64_t most_bytes);

}  // namespace syntropy
