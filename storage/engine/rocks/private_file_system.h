// PrivateFileSystem: creates RocksDB's files and folders as storage/engine/private_files.h says.
// RocksDB itself would make them readable for all users of the machine.
//
// Thread safety: any thread.
#pragma once

#include <rocksdb/file_system.h>

#include <filesystem>
#include <memory>
#include <string>

#include "storage/engine/private_files.h"

namespace syntropy {

/// Its target must store in the machine's own file system.
class PrivateFileSystem final : public rocksdb::FileSystemWrapper {
 public:
  using FileSystemWrapper::FileSystemWrapper;

  const char* Name() const override { return "PrivateFileSystem"; }

  rocksdb::IOStatus NewWritableFile(const std::string& path, const rocksdb::FileOptions& options,
                                    std::unique_ptr<rocksdb::FSWritableFile>* file,
                                    rocksdb::IODebugContext* dbg) override {
    create_private_file(path);
    return target()->NewWritableFile(path, options, file, dbg);
  }

  rocksdb::IOStatus NewLogger(const std::string& path, const rocksdb::IOOptions& options,
                              std::shared_ptr<rocksdb::Logger>* logger,
                              rocksdb::IODebugContext* dbg) override {
    create_private_file(path);
    return target()->NewLogger(path, options, logger, dbg);
  }

  rocksdb::IOStatus LockFile(const std::string& path, const rocksdb::IOOptions& options,
                             rocksdb::FileLock** lock, rocksdb::IODebugContext* dbg) override {
    create_private_file(path);
    return target()->LockFile(path, options, lock, dbg);
  }

  rocksdb::IOStatus CreateDir(const std::string& path, const rocksdb::IOOptions& options,
                              rocksdb::IODebugContext* dbg) override {
    // Here an existing folder is an error, and the target words it.
    if (target()->FileExists(path, options, dbg).ok())
      return target()->CreateDir(path, options, dbg);
    return CreateDirIfMissing(path, options, dbg);
  }

  rocksdb::IOStatus CreateDirIfMissing(const std::string& path, const rocksdb::IOOptions& options,
                                       rocksdb::IODebugContext* dbg) override {
    // RocksDB creates no parents, so a missing parent is an error too.
    const std::string above = std::filesystem::path(path + "/..").lexically_normal();
    if (!target()->FileExists(above, options, dbg).ok())
      return target()->CreateDirIfMissing(path, options, dbg);
    const std::error_code error = create_private_folder(path);
    if (!error) return rocksdb::IOStatus::OK();
    return error == std::errc::no_space_on_device
               ? rocksdb::IOStatus::NoSpace(path, error.message())
               : rocksdb::IOStatus::IOError(path, error.message());
  }
};

}  // namespace syntropy
