// Copies frozen rows into the file of a backup. The source sends only the rows that the parent backup lacks.
//
// Thread safety: one thread.
#pragma once

#include "server/backup/backup_reader.h"
#include "server/backup/backup_source.h"

namespace syntropy {

/// Writes how the frozen rows differ from `known` to `file`, and adds to the keys and digest of `backup`.
/// Errors are those of the source, the file and the pulse.
Status copy_backup_rows(FrozenShards& frozen, BackupRows known, BlockWriter& file,
                        const BackupPulse& pulse, Backup* backup);

}  // namespace syntropy
