#include "storage/engine/rocks/rocks_file_system.h"

#include <utility>

namespace syntropy {

using rocksdb::DataVerificationInfo;
using rocksdb::FileOptions;
using rocksdb::FSDirectory;
using rocksdb::FSWritableFile;
using rocksdb::IODebugContext;
using rocksdb::IOOptions;
using rocksdb::IOStatus;
using rocksdb::Slice;

namespace {

IOStatus plain(IOStatus status) {
  if (status.ok() || !(status.IsIOError() || status.IsNoSpace())) return status;
  if (status.IsNoSpace()) return IOStatus::IOError(Slice(no_space_text()), status.ToString());
  return IOStatus::IOError(status.ToString());
}

constexpr std::string_view kDiary = "LOG";

std::string_view without_slashes(std::string_view path) {
  while (path.size() > 1 && path.ends_with('/')) path.remove_suffix(1);
  return path;
}

}  // namespace

std::string_view no_space_text() { return "the disk is full"; }

class RecoverableFileSystem::File final : public rocksdb::FSWritableFileOwnerWrapper {
 public:
  explicit File(std::unique_ptr<FSWritableFile>&& file)
      : FSWritableFileOwnerWrapper(std::move(file)) {}

  IOStatus Append(const Slice& data, const IOOptions& options, IODebugContext* dbg) override {
    return plain(target()->Append(data, options, dbg));
  }
  IOStatus Append(const Slice& data, const IOOptions& options, const DataVerificationInfo& info,
                  IODebugContext* dbg) override {
    return plain(target()->Append(data, options, info, dbg));
  }
  IOStatus PositionedAppend(const Slice& data, uint64_t offset, const IOOptions& options,
                            IODebugContext* dbg) override {
    return plain(target()->PositionedAppend(data, offset, options, dbg));
  }
  IOStatus PositionedAppend(const Slice& data, uint64_t offset, const IOOptions& options,
                            const DataVerificationInfo& info, IODebugContext* dbg) override {
    return plain(target()->PositionedAppend(data, offset, options, info, dbg));
  }
  IOStatus Truncate(uint64_t size, const IOOptions& options, IODebugContext* dbg) override {
    return plain(target()->Truncate(size, options, dbg));
  }
  IOStatus Close(const IOOptions& options, IODebugContext* dbg) override {
    return plain(target()->Close(options, dbg));
  }
  IOStatus Flush(const IOOptions& options, IODebugContext* dbg) override {
    return plain(target()->Flush(options, dbg));
  }
  IOStatus Sync(const IOOptions& options, IODebugContext* dbg) override {
    return plain(target()->Sync(options, dbg));
  }
  IOStatus Fsync(const IOOptions& options, IODebugContext* dbg) override {
    return plain(target()->Fsync(options, dbg));
  }
  IOStatus RangeSync(uint64_t offset, uint64_t bytes, const IOOptions& options,
                     IODebugContext* dbg) override {
    return plain(target()->RangeSync(offset, bytes, options, dbg));
  }
};

// Takes everything, and keeps what the disk has room for.
class RecoverableFileSystem::Diary final : public FSWritableFile {
 public:
  /// `file` may be null: nothing is kept.
  explicit Diary(std::unique_ptr<FSWritableFile>&& file) : file_(std::move(file)) {}

  IOStatus Append(const Slice& data, const IOOptions& options, IODebugContext* dbg) override {
    return taken(file_ ? file_->Append(data, options, dbg) : IOStatus::OK());
  }
  IOStatus Append(const Slice& data, const IOOptions& options, const DataVerificationInfo&,
                  IODebugContext* dbg) override {
    return Append(data, options, dbg);
  }
  IOStatus Flush(const IOOptions& options, IODebugContext* dbg) override {
    return taken(file_ ? file_->Flush(options, dbg) : IOStatus::OK());
  }
  IOStatus Sync(const IOOptions& options, IODebugContext* dbg) override {
    return taken(file_ ? file_->Sync(options, dbg) : IOStatus::OK());
  }
  IOStatus Close(const IOOptions& options, IODebugContext* dbg) override {
    return taken(file_ ? file_->Close(options, dbg) : IOStatus::OK());
  }
  uint64_t GetFileSize(const IOOptions& options, IODebugContext* dbg) override {
    return file_ ? file_->GetFileSize(options, dbg) : 0;
  }

 private:
  static IOStatus taken(const IOStatus& status) {
    status.PermitUncheckedError();
    return IOStatus::OK();
  }

  const std::unique_ptr<FSWritableFile> file_;
};

class RecoverableFileSystem::Directory final : public rocksdb::FSDirectoryWrapper {
 public:
  explicit Directory(std::unique_ptr<FSDirectory>&& directory)
      : FSDirectoryWrapper(std::move(directory)) {}

  IOStatus Fsync(const IOOptions& options, IODebugContext* dbg) override {
    return plain(FSDirectoryWrapper::Fsync(options, dbg));
  }
  IOStatus FsyncWithDirOptions(const IOOptions& options, IODebugContext* dbg,
                               const rocksdb::DirFsyncOptions& which) override {
    return plain(FSDirectoryWrapper::FsyncWithDirOptions(options, dbg, which));
  }
};

RecoverableFileSystem::RecoverableFileSystem(const std::shared_ptr<rocksdb::FileSystem>& base,
                                             std::string_view dir)
    : FileSystemWrapper(base), dir_(without_slashes(dir)) {}

RecoverableFileSystem::~RecoverableFileSystem() = default;

RecoverableFileSystem::KeepsFiles::KeepsFiles(RecoverableFileSystem& files) : files_(files) {
  const std::lock_guard lock(files_.mutex_);
  ++files_.keepers_;
}

RecoverableFileSystem::KeepsFiles::~KeepsFiles() {
  std::set<std::string> doomed;
  {
    const std::lock_guard lock(files_.mutex_);
    if (--files_.keepers_ == 0) doomed.swap(files_.doomed_);
  }
  for (const std::string& path : doomed) {
    // What stays is found and removed when the store is opened.
    files_.target()->DeleteFile(path, IOOptions(), nullptr).PermitUncheckedError();
  }
}

void RecoverableFileSystem::forget_doom(const std::string& path) {
  const std::lock_guard lock(mutex_);
  doomed_.erase(path);
}

IOStatus RecoverableFileSystem::DeleteFile(const std::string& path, const IOOptions& options,
                                           IODebugContext* dbg) {
  if (!name_in_store(path).empty()) {
    const std::lock_guard lock(mutex_);
    if (keepers_ > 0) {
      doomed_.insert(path);
      return IOStatus::OK();
    }
  }
  return target()->DeleteFile(path, options, dbg);
}

IOStatus RecoverableFileSystem::NewWritableFile(const std::string& path, const FileOptions& options,
                                                std::unique_ptr<FSWritableFile>* file,
                                                IODebugContext* dbg) {
  forget_doom(path);
  return wrap(target()->NewWritableFile(path, options, file, dbg), path, file);
}

IOStatus RecoverableFileSystem::ReopenWritableFile(const std::string& path,
                                                   const FileOptions& options,
                                                   std::unique_ptr<FSWritableFile>* file,
                                                   IODebugContext* dbg) {
  return wrap(target()->ReopenWritableFile(path, options, file, dbg), path, file);
}

// The wrapper's would leave this layer out.
IOStatus RecoverableFileSystem::NewLogger(const std::string& path, const IOOptions& options,
                                          std::shared_ptr<rocksdb::Logger>* logger,
                                          IODebugContext* dbg) {
  return FileSystem::NewLogger(path, options, logger, dbg);
}

IOStatus RecoverableFileSystem::NewDirectory(const std::string& path, const IOOptions& options,
                                             std::unique_ptr<FSDirectory>* directory,
                                             IODebugContext* dbg) {
  IOStatus status = plain(target()->NewDirectory(path, options, directory, dbg));
  if (status.ok()) *directory = std::make_unique<Directory>(std::move(*directory));
  return status;
}

IOStatus RecoverableFileSystem::RenameFile(const std::string& from, const std::string& to,
                                           const IOOptions& options, IODebugContext* dbg) {
  forget_doom(to);
  return plain(target()->RenameFile(from, to, options, dbg));
}

IOStatus RecoverableFileSystem::Truncate(const std::string& path, size_t size,
                                         const IOOptions& options, IODebugContext* dbg) {
  return plain(target()->Truncate(path, size, options, dbg));
}

IOStatus RecoverableFileSystem::wrap(IOStatus status, const std::string& path,
                                     std::unique_ptr<FSWritableFile>* file) {
  const std::string_view name = name_in_store(path);
  // Once the store is open, RocksDB counts on a new diary when one is full.
  if (name == kDiary && (status.ok() || has_diary_)) {
    *file = std::make_unique<Diary>(status.ok() ? std::move(*file) : nullptr);
    has_diary_ = true;
    return IOStatus::OK();
  }
  if (!status.ok()) return plain(std::move(status));
  *file = std::make_unique<File>(std::move(*file));
  return status;
}

// The name of a file of the store; empty for files elsewhere.
std::string_view RecoverableFileSystem::name_in_store(std::string_view path) const {
  const size_t slash = path.rfind('/');
  if (slash == std::string_view::npos || without_slashes(path.substr(0, slash)) != dir_) return {};
  return path.substr(slash + 1);
}

}  // namespace syntropy
