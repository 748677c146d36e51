// The segments of the write-ahead log as files of the data directory, reached through RocksDB's
// FileSystem. So one layer of faults under both can test a whole store.
#pragma once

#include <memory>
#include <string>

#include "storage/engine/wal/segment_files.h"

namespace rocksdb {
class FileSystem;
}

namespace syntropy {

/// `dir` exists. The names are those of rocks_names.h. Without a file system, the machine's is used.
std::shared_ptr<SegmentFiles> segment_files_in(
    std::string dir, std::shared_ptr<rocksdb::FileSystem> file_system = nullptr);

}  // namespace syntropy
