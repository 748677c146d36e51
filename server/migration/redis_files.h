// Which files hold the data of a redis-server: a dump, an AOF in one file, or the folder of Redis 7.
// That folder has a manifest, which names a base and the increments behind it:
//
//   line := "file" name "seq" number "type" ("b" / "i" / "h") / "#" comment       h: no longer used
//
// The pairs of a line come in any order, and a name may be quoted (server/protocol/resp/quoting.h).
//
// Thread safety: any thread.
// Source: Redis' documentation of persistence.
#pragma once

#include <filesystem>
#include <vector>

#include "server/execution/context.h"
#include "storage/base/status.h"

namespace syntropy {

/// The files to load, in order. `path` is a file, a manifest, or a folder that has one manifest or
/// else one of redis_data_in(). kInvalidArgument, with what to do instead: the folder has none or
/// several, or the file is only a part of what a manifest beside it names. kCorruption: a manifest is
/// ill-formed. kIoError: a file is missing.
Result<std::vector<std::filesystem::path>> redis_files_of(const std::filesystem::path& path);

/// The dumps, AOFs and folders with a manifest that lie in `folder`, going by their names; sorted.
std::vector<std::filesystem::path> redis_data_in(const std::filesystem::path& folder);

/// If the node has no keys, logs a warning for each of redis_data_in() its `dir`, with the command
/// that imports it.
void suggest_import(const ServerContext& server);

}  // namespace syntropy
