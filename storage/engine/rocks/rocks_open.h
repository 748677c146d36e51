// Opens a store on a file system of the caller's. What open_rocks_engine() does, for tests; and
// what opening a store to be looked at shares with it.
//
// For files of storage/ and tests only: RocksDB stays out of other headers.
#pragma once

#include <rocksdb/db.h>
#include <rocksdb/file_system.h>
#include <rocksdb/status.h>

#include <memory>
#include <string>

#include "storage/engine/engine.h"
#include "storage/engine/rocks/rocks_options.h"

namespace syntropy {

/// As open_rocks_engine(), with all files on `file_system`.
Result<std::unique_ptr<Engine>> open_rocks_engine_on(
    const RocksOptions& options, const PurgeFilter* purge,
    std::shared_ptr<rocksdb::FileSystem> file_system);

/// As open_rocks_engine(), while the directory bears the mark of a salvage
/// (storage/engine/rocks/salvage_mark.h); dead rows stay.
Result<std::unique_ptr<Engine>> open_marked_rocks_engine(const RocksOptions& options);

/// Why the store in `dir` could not be opened: kCorruption naming the file when one is damaged.
Status explain_open(const rocksdb::Status& status, const std::string& dir);

/// Ok if this version reads the store's format. kNotFound: the store is empty, and has no format yet.
/// kInvalidArgument: it is of a newer version, or of another program. Otherwise the read's error.
Status judge_format(rocksdb::DB& db, const std::string& dir);

/// Why the lock of `dir` could not be taken: kUnavailable when another process has it.
Status explain_lock(const rocksdb::Status& status, const std::string& dir);

}  // namespace syntropy
