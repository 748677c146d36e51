// The files of a backup in a folder of this machine, or on a mounted share. Only their owner may read them.
//
// The lock is flock() on the file backup.lock, so it ends with its process. The primary of a set writes its group
// and its term into that file. A primary of a later term doesn't wait: it puts a new file in that place. A writer
// confirms before each change of a name that the file which it has locked is still there.
//
// Thread safety: as a BackupStore.
#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "server/backup/backup_store.h"

namespace syntropy {

/// Touches nothing yet. lock() creates the folder, but not its parent.
std::unique_ptr<BackupStore> make_local_store(std::string path, BackupWriter writer = {});

/// kIoError: "cannot <verb> <path>: <errno as text>".
Status file_error(std::string_view verb, const std::string& path);

}  // namespace syntropy
