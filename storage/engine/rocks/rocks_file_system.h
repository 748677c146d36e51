// RecoverableFileSystem: a layer under RocksDB that makes every failed write survivable.
//
// RocksDB stops for good at most write errors: it can't know whether the disk will be well again.
// Our engine decides that itself (Engine::recover), so this layer
//   1. makes every error of writing, syncing, creating or renaming a plain one. At those of a full
//      disk RocksDB would start to poll the disk by itself, so they are told by their text
//      (no_space_text()); of those marked as retryable it would remember the severity when
//      RocksWatch keeps them from it, and then take no notice of a failed flush, for which somebody
//      waits;
//   2. keeps files that a checkpoint may be about to link. RocksDB has a count of those who need
//      them, and sets it to none when it resumes after an error;
//   3. drops what RocksDB's diary (the file LOG) has no room for. RocksDB would write on to it, and
//      asserts that nobody touches a file after an error. Distributions build it with assertions.
//
// For files of storage/ and tests only: RocksDB stays out of other headers.
//
// Thread safety: all functions may be called from any thread at any time.
#pragma once

#include <rocksdb/file_system.h>

#include <atomic>
#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <string_view>

namespace syntropy {

/// The text by which an error of the layer says that the disk is full.
std::string_view no_space_text();

class RecoverableFileSystem final : public rocksdb::FileSystemWrapper {
 public:
  /// `dir` is the store's.
  RecoverableFileSystem(const std::shared_ptr<rocksdb::FileSystem>& base, std::string_view dir);
  ~RecoverableFileSystem() override;

  /// While one lives, files aren't deleted; then those are that should have been.
  class KeepsFiles {
   public:
    explicit KeepsFiles(RecoverableFileSystem& files);
    ~KeepsFiles();
    KeepsFiles(const KeepsFiles&) = delete;
    KeepsFiles& operator=(const KeepsFiles&) = delete;

   private:
    RecoverableFileSystem& files_;
  };

  const char* Name() const override { return "SyntropyRecoverable"; }
  rocksdb::IOStatus DeleteFile(const std::string& path, const rocksdb::IOOptions& options,
                               rocksdb::IODebugContext* dbg) override;
  rocksdb::IOStatus NewWritableFile(const std::string& path, const rocksdb::FileOptions& options,
                                    std::unique_ptr<rocksdb::FSWritableFile>* file,
                                    rocksdb::IODebugContext* dbg) override;
  rocksdb::IOStatus ReopenWritableFile(const std::string& path, const rocksdb::FileOptions& options,
                                       std::unique_ptr<rocksdb::FSWritableFile>* file,
                                       rocksdb::IODebugContext* dbg) override;
  rocksdb::IOStatus NewLogger(const std::string& path, const rocksdb::IOOptions& options,
                              std::shared_ptr<rocksdb::Logger>* logger,
                              rocksdb::IODebugContext* dbg) override;
  rocksdb::IOStatus NewDirectory(const std::string& path, const rocksdb::IOOptions& options,
                                 std::unique_ptr<rocksdb::FSDirectory>* directory,
                                 rocksdb::IODebugContext* dbg) override;
  rocksdb::IOStatus RenameFile(const std::string& from, const std::string& to,
                               const rocksdb::IOOptions& options,
                               rocksdb::IODebugContext* dbg) override;
  rocksdb::IOStatus Truncate(const std::string& path, size_t size,
                             const rocksdb::IOOptions& options,
                             rocksdb::IODebugContext* dbg) override;

 private:
  class File;
  class Diary;
  class Directory;

  rocksdb::IOStatus wrap(rocksdb::IOStatus status, const std::string& path,
                         std::unique_ptr<rocksdb::FSWritableFile>* file);
  std::string_view name_in_store(std::string_view path) const;
  /// The path is that of another file from now on.
  void forget_doom(const std::string& path);

  const std::string dir_;  // without a slash at its end
  std::atomic<bool> has_diary_{false};
  std::mutex mutex_;              // guards all below
  int keepers_ = 0;               // KeepsFiles that live
  std::set<std::string> doomed_;  // paths of files to be deleted after them
};

}  // namespace syntropy
