// A store's home: the files in which it was last opened. A copy of a data directory or of a snapshot
// has another home than its original. It must not go on under the same writer id, or the increments of
// one copy would replace those of the other in a merge.
//
// The home is a hash of the directory's path, of the inode and the time of change of its IDENTITY file,
// and of the system's boot id. So a clone of a whole disk or machine has another home too. A new
// writer id after a reboot or a move does no harm.
//
// Thread safety: call it before the keyspace is opened.
#pragma once

#include <string>

#include "storage/base/status.h"
#include "storage/engine/engine.h"
#include "storage/row/version.h"

namespace syntropy {

/// If the store that `engine` has opened in `dir` has another home than last time, forgets its writer
/// id, so that Keyspace::open() takes a new one. Errors are those of the engine and the file system.
Status forget_writer_of_copy(Engine& engine, const std::string& dir);

/// For KeyspaceOptions: random, and not 0.
WriterId new_writer_id();

}  // namespace syntropy
