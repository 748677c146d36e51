// The store of a node: a LoggedEngine (storage/engine/logged/logged_engine.h) whose tables are RocksDB.
//
// One column family holds rows and local records. RocksDB's own log is off, so a sync of the tables is a
// flush of its memtable. Older versions wrote that log; what they left in it is checked
// (storage/engine/rocks/migrate/wal_audit.h) and replayed when the store is opened.
//
// Failure. After an error of the manifest or a flush the engine is degraded (see engine.h).
// recover() lets RocksDB resume, and flushes to new files: storage/engine/rocks/rocks_file_system.h.
//
// Iterators on a snapshot leave the block cache alone, so that a long walk doesn't evict what
// others use.
#pragma once

#include <memory>

#include "storage/base/status.h"
#include "storage/engine/engine.h"
#include "storage/engine/rocks/rocks_options.h"
#include "storage/row/local_keys.h"

namespace syntropy {

/// Opens the store in options.dir, or makes an empty one. `purge` (may be null: nothing is dropped)
/// must outlive the engine. Errors:
///   kInvalidArgument  the options, or the directory holds something that isn't a store
///   kUnavailable      another process has the directory open
///   kCorruption       a file is damaged; the message names it and says what can be done
///   kIoError, kNoSpace
Result<std::unique_ptr<Engine>> open_rocks_engine(const RocksOptions& options,
                                                  const PurgeFilter* purge);

/// How many table files lie in the store in `dir`; 0 when there is none.
uint64_t count_table_files(const std::string& dir);

}  // namespace syntropy
