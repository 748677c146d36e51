// The files of a backup in a folder of this machine, or on a mounted share. Only their owner may read them.
//
// Thread safety: as a BackupStore.
#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "server/backup/backup_store.h"

namespace syntropy {

/// Touches nothing yet. lock() creates the folder, but not its parent.
std::unique_ptr<BackupStore> make_local_store(std::string path);

/// kIoError: "cannot <verb> <path>: <errno as text>".
Status file_error(std::string_view verb, const std::string& path);

}  // namespace syntropy
