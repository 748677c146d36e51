// A node's own file (storage/engine/own/own_file.h) in the data directory, reached through RocksDB's FileSystem.
//
//   node.records       the file
//   node.records.new   the file that is about to replace it
//   node.synced        its synced mark
#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "storage/engine/own/own_file.h"

namespace rocksdb {
class FileSystem;
}

namespace syntropy {

/// `dir` exists. Nothing is made there before the first write.
std::unique_ptr<OwnFile> own_file_in(std::string dir,
                                     std::shared_ptr<rocksdb::FileSystem> file_system);

/// Looks into the file of a store that is not open. False: there is no such file, or it is sound and has no record of
/// that name.
bool may_have_own_record(const std::string& dir, std::string_view name);

}  // namespace syntropy
