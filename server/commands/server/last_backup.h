// The newest moment that a backup holds, as an archiver has told this node. It is on the node's
// HealthBoard, and in the store for the next start.
//
// Thread safety: any thread that may wait for the disk.
#pragma once

#include <cstdint>
#include <optional>

#include "server/execution/context.h"
#include "storage/base/log_point.h"
#include "storage/base/status.h"

namespace syntropy {

/// Puts what the store remembers on the board.
void load_last_backup(const ServerContext& server);
/// `time_ms`: Unix time; 0: the newest backup is lost. `point`: where the archive ends, if a primary with
/// `backup-to` writes it. Errors are the engine's.
Status note_last_backup(const ServerContext& server, uint64_t time_ms,
                        const std::optional<LogPoint>& point);

}  // namespace syntropy
