// The segments of the write-ahead log as files of the data directory, reached through RocksDB's
// FileSystem. So one layer of faults under both can test a whole store.
//
// For files of storage/ and tests only: RocksDB stays out of other headers.
#pragma once

#include <rocksdb/file_system.h>

#include <memory>
#include <string>

#include "storage/engine/logged/segment_files.h"

namespace syntropy {

/// `dir` exists. The names are those of rocks_names.h.
std::shared_ptr<SegmentFiles> segment_files_in(std::string dir,
                                               std::shared_ptr<rocksdb::FileSystem> file_system);

}  // namespace syntropy
