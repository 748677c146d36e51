#include "storage/engine/rocks/rocks_own_file.h"

#include <rocksdb/file_system.h>

#include <utility>

#include "storage/engine/own/own_format.h"
#include "storage/engine/rocks/rocks_setup.h"

namespace syntropy {
namespace {

class OwnFileInDirectory final : public OwnFile {
 public:
  OwnFileInDirectory(std::string dir, std::shared_ptr<rocksdb::FileSystem> file_system)
      : dir_(std::move(dir)), disk_(std::move(file_system)) {}
  ~OwnFileInDirectory() override { close(); }

  Result<std::string> read() override {
    if (disk_->FileExists(path(), {}, nullptr).IsNotFound()) return Status::not_found(path());
    std::string bytes;
    const rocksdb::IOStatus status = rocksdb::ReadFileToString(disk_.get(), path(), &bytes);
    if (!status.ok()) return from_rocks(status);
    return bytes;
  }

  Status sync() override {
    std::unique_ptr<rocksdb::FSWritableFile> file;
    rocksdb::IOStatus status = disk_->ReopenWritableFile(path(), {}, &file, nullptr);
    if (status.ok()) status = file->Sync({}, nullptr);
    return from_rocks(status.ok() ? sync_directory() : status);
  }

  Status replace(std::string_view bytes) override {
    close();
    const std::string next = path() + ".new";
    rocksdb::IOStatus status =
        rocksdb::WriteStringToFile(disk_.get(), bytes, next, /*should_sync=*/true);
    if (status.ok()) status = disk_->RenameFile(next, path(), {}, nullptr);
    if (status.ok()) status = sync_directory();
    return from_rocks(status);
  }

  Status append(std::string_view bytes) override {
    if (file_ == nullptr) {
      const rocksdb::IOStatus opened = disk_->ReopenWritableFile(path(), {}, &file_, nullptr);
      if (!opened.ok()) return from_rocks(opened);
    }
    const rocksdb::IOStatus status = file_->Append(bytes, {}, nullptr);
    return from_rocks(status.ok() ? file_->Sync({}, nullptr) : status);
  }

  Status copy(std::string_view bytes, const std::string& dir) override {
    return OwnFileInDirectory(dir, disk_).replace(bytes);
  }

  void write_mark(std::string_view bytes) override {
    if (mark_ == nullptr && !open_mark().ok()) return;
    mark_->Write(0, bytes, {}, nullptr).PermitUncheckedError();
  }

  std::string read_mark() override {
    std::string bytes;
    return rocksdb::ReadFileToString(disk_.get(), mark_path(), &bytes).ok() ? bytes : std::string();
  }

  std::string path() const override { return dir_ + "/node.records"; }

 private:
  std::string mark_path() const { return dir_ + "/node.synced"; }

  void close() {
    if (file_ != nullptr) file_->Close({}, nullptr).PermitUncheckedError();
    file_.reset();
  }

  rocksdb::IOStatus sync_directory() {
    std::unique_ptr<rocksdb::FSDirectory> directory;
    const rocksdb::IOStatus opened = disk_->NewDirectory(dir_, {}, &directory, nullptr);
    return opened.ok() ? directory->Fsync({}, nullptr) : opened;
  }

  // RocksDB opens a file for writes in place only if the file exists.
  rocksdb::IOStatus open_mark() {
    if (!disk_->FileExists(mark_path(), {}, nullptr).ok()) {
      const rocksdb::IOStatus made = rocksdb::WriteStringToFile(disk_.get(), {}, mark_path());
      if (!made.ok()) return made;
    }
    return disk_->NewRandomRWFile(mark_path(), {}, &mark_, nullptr);
  }

  const std::string dir_;
  const std::shared_ptr<rocksdb::FileSystem> disk_;
  std::unique_ptr<rocksdb::FSWritableFile> file_;  // null: not open for appends
  std::unique_ptr<rocksdb::FSRandomRWFile> mark_;  // null: not open yet
};

}  // namespace

std::unique_ptr<OwnFile> own_file_in(std::string dir,
                                     std::shared_ptr<rocksdb::FileSystem> file_system) {
  return std::make_unique<OwnFileInDirectory>(std::move(dir), std::move(file_system));
}

bool may_have_own_record(const std::string& dir, std::string_view name) {
  OwnFileInDirectory file(dir, rocksdb::FileSystem::Default());
  const Result<std::string> bytes = file.read();
  if (!bytes.ok()) return !bytes.status().is(StatusCode::kNotFound);
  const DecodedOwnFile decoded = decode_own_file(*bytes);
  return decoded.is_damaged || decoded.image.records.contains(name);
}

}  // namespace syntropy
