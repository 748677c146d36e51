// How RocksDB is set up for Syntropy, and how its errors become ours.
//
// For files of storage/ and tests only: RocksDB stays out of other headers.
//
// Thread safety: any thread.
#pragma once

#include <rocksdb/cache.h>
#include <rocksdb/options.h>
#include <rocksdb/status.h>

#include <memory>

#include "storage/base/status.h"
#include "storage/engine/rocks/rocks_options.h"

namespace syntropy {

/// RocksDB's options for ours, without what open_rocks_engine() adds: environment, logger,
/// listeners, filters, recovery mode. kInvalidArgument when this RocksDB was built without a
/// compression that is asked for. Without a `block_cache` it has one of its own.
Result<rocksdb::Options> rocks_setup(const RocksOptions& options);
Result<rocksdb::Options> rocks_setup(const RocksOptions& options,
                                     std::shared_ptr<rocksdb::Cache> block_cache);

/// For every iterator. RocksDB 7.8 drops an error that one meets at the border between two table
/// files, and goes on or ends as if all were well, unless range deletions are ignored. There are
/// none: EngineBatch can't make them, and no version of ours ever did.
rocksdb::ReadOptions iteration_options();

/// For every write: RocksDB's own log is off.
rocksdb::WriteOptions unlogged_write_options();

/// The same failure as a Status of ours. Ok for ok.
Status from_rocks(const rocksdb::Status& status);

}  // namespace syntropy
