// A store's writer id, and when it must take a new one. The id is among the node's own records.
//
// A site's store takes a new id unless its last stop was clean, because what a loss of power took from this
// node may live on at other sites under the former id.
//
// A store's *home* is the files in which it was last opened. A copy of a data directory or of a snapshot
// has another home than its original. It must not go on under the same writer id, or the increments of
// one copy would replace those of the other in a merge.
//
// The home is a hash of the directory's path, of the inode and the time of change of its IDENTITY file,
// and of the system's boot id. So a clone of a whole disk or machine has another home too. A new
// writer id after a reboot or a move does no harm.
//
// Thread safety: one thread, before the keyspace is opened or after its last write.
#pragma once

#include <string>

#include "storage/base/status.h"
#include "storage/engine/engine.h"
#include "storage/row/version.h"

namespace syntropy {

/// If the store that `engine` has opened in `dir` has another home than last time, forgets its writer
/// id, so that Keyspace::open() takes a new one. Errors are those of the engine and the file system.
Status forget_writer_of_copy(Engine& engine, const std::string& dir);

/// The id under which this process writes: the stored one, or else `new_id`. It is durable, and the stop
/// counts as unclean until note_clean_stop(). Errors are the engine's, or kCorruption.
Result<WriterId> claim_writer_id(Engine& engine, WriterId new_id, bool is_site);

/// Syncs the engine, and then records that nothing was lost. Errors are the engine's.
Status note_clean_stop(Engine& engine);

/// Makes the next start take a new id. Errors are the engine's.
Status forget_writer_id(Engine& engine);

/// For KeyspaceOptions: random, and not 0.
WriterId new_writer_id();

}  // namespace syntropy
