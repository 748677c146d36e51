// How far an archive reaches if its changes and its coverage file are of different moments. A
// file-by-file copy of a running archive is like that.
//
// The archiver writes *marks* between the changes. A mark says that the file has all commits of one
// shard up to a time. A commit says the same of the millisecond before it, but only as far as the
// coverage file goes, because a node that was replaced still commits. The archive reaches the time
// that is proved for all shards.
//
// Thread safety: any thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>

#include "server/backup/backup_catalog.h"
#include "server/backup/backup_file.h"

namespace syntropy {

/// The block that marks all commits of the shard up to `complete_ms` as archived.
std::string archive_mark(size_t shard, uint64_t complete_ms);

/// Sets the backup's `archived_ms`, `changes_bytes`, `has_changes_file` and `archive_cut` by the whole
/// blocks of its `changes`. Reads only what the coverage doesn't name, unless the file is
/// shorter than that. Errors are kIoError.
Status measure_archive(const BlockFile& changes, Backup* backup);

}  // namespace syntropy
