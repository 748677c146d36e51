// Replays an append-only file of Redis into a store, as a redis-server does when it starts.
//
//   file := [dump] *(command / "#" annotation LF)       dump: server/protocol/rdb/rdb_reader.h
//
// A command is an array of bulk strings, whose lines end in CR LF. A byte order mark is skipped.
// Each file begins in database 0. As with Redis'
// `aof-load-truncated yes`, the last file may end within a command or a transaction, which is then
// left out. Memory holds one piece of the dump, or one transaction.
//
// Thread safety: as the store.
// Source: Redis' documentation of persistence.
#pragma once

#include <cstdint>
#include <filesystem>
#include <functional>
#include <span>
#include <string>

#include "server/migration/upstream_store.h"

namespace syntropy {

struct AofEnd {
  /// For people: what was left out at the end of the last file. Empty: nothing was.
  std::string truncation;
};

/// `files` in their order (redis_files.h). `progress` is told the bytes read so far; false ends the
/// replay with kUnavailable. Other errors name the file and the byte, and are kCorruption, kIoError or
/// those of the store. After Ok all is committed.
Result<AofEnd> replay_aof(std::span<const std::filesystem::path> files, UpstreamStore& store,
                          const std::function<bool(uint64_t bytes)>& progress);

}  // namespace syntropy
