// The names of a store's files. A data directory holds others as well: a server's own log file,
// what a user has put there.
//
//   log     := number ".log"                   RocksDB's own; only older versions wrote to it
//   table   := number ".sst"
//   segment := "changes-" number ".log"        of our write-ahead log
//   number: at least six digits, and no zero in front of more
//
// RocksDB itself takes any number for one of its own, reads such a file and removes it: "6379.log".
// So whoever opens a directory does it on StoreFiles, which keeps from RocksDB what it didn't name.
//
// For files of storage/ and tests only: RocksDB stays out of other headers.
//
// Thread safety: any thread.
#pragma once

#include <rocksdb/env.h>
#include <rocksdb/file_system.h>

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

namespace syntropy {

std::string segment_file_name(uint64_t segment);

/// The number in the name of such a file; 0 for every other name. `name` has no directory.
uint64_t segment_file_number(std::string_view name);
uint64_t log_file_number(std::string_view name);
uint64_t table_file_number(std::string_view name);
/// The same for a name that may have a directory.
inline uint64_t table_number_of_path(std::string_view path) {
  return table_file_number(path.substr(path.rfind('/') + 1));
}

/// Whether it is a file of which a store is made: one of the above, a manifest or CURRENT.
bool is_store_file(std::string_view name);

/// The first of `names` that only a directory with a CURRENT gets: a log, a table or a segment.
/// Empty: there is none.
std::string find_trace_of_store(const std::vector<std::string>& names);

/// The name, without its directory, of the first file of a store that an error of RocksDB tells by
/// its path; empty when there is none.
std::string find_store_file(std::string_view error);

class StoreFiles final : public rocksdb::FileSystemWrapper {
 public:
  explicit StoreFiles(const std::shared_ptr<rocksdb::FileSystem>& base) : FileSystemWrapper(base) {}

  const char* Name() const override { return "SyntropyStoreFiles"; }
  rocksdb::IOStatus GetChildren(const std::string& dir, const rocksdb::IOOptions& options,
                                std::vector<std::string>* names,
                                rocksdb::IODebugContext* dbg) override;
};

/// The disk, through StoreFiles. Lives as long as the process.
rocksdb::Env& store_disk();

}  // namespace syntropy
