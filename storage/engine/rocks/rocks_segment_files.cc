#include "storage/engine/rocks/rocks_segment_files.h"

#include <rocksdb/file_system.h>

#include <algorithm>
#include <utility>

#include "storage/engine/rocks/private_file_system.h"
#include "storage/engine/rocks/rocks_names.h"
#include "storage/engine/rocks/rocks_own_file.h"
#include "storage/engine/rocks/rocks_setup.h"

namespace syntropy {
namespace {

// The file system reserves so much at once, which makes appends and syncs cheaper.
constexpr size_t kSegmentReserveBytes = size_t{1} << 20;

class SegmentOnDisk final : public SegmentFile {
 public:
  SegmentOnDisk(std::unique_ptr<rocksdb::FSWritableFile> file, size_t bytes)
      : file_(std::move(file)), bytes_(bytes) {
    file_->SetPreallocationBlockSize(kSegmentReserveBytes);
  }
  ~SegmentOnDisk() override { file_->Close({}, nullptr).PermitUncheckedError(); }

  Status append(std::string_view bytes) override {
    file_->PrepareWrite(bytes_, bytes.size(), {}, nullptr);
    bytes_ += bytes.size();
    return from_rocks(file_->Append(bytes, {}, nullptr));
  }
  Status sync() override { return from_rocks(file_->Sync({}, nullptr)); }
  // An error of the disk stays with the file, for sync() to report.
  void prepare_sync() override { file_->RangeSync(0, 0, {}, nullptr).PermitUncheckedError(); }

 private:
  const std::unique_ptr<rocksdb::FSWritableFile> file_;
  size_t bytes_;
};

class SegmentsInDirectory final : public SegmentFiles {
 public:
  SegmentsInDirectory(std::string dir, std::shared_ptr<rocksdb::FileSystem> file_system)
      : dir_(std::move(dir)), disk_(std::move(file_system)) {}

  Result<std::vector<uint64_t>> list() override {
    std::vector<std::string> names;
    const rocksdb::IOStatus listed = disk_->GetChildren(dir_, {}, &names, nullptr);
    if (!listed.ok()) return from_rocks(listed);
    std::vector<uint64_t> segments;
    for (const std::string& name : names) {
      if (const uint64_t segment = segment_file_number(name)) segments.push_back(segment);
    }
    std::ranges::sort(segments);
    return segments;
  }

  Result<std::string> read_part(uint64_t segment, uint64_t offset, uint64_t max_bytes) override {
    uint64_t size = 0;
    std::unique_ptr<rocksdb::FSSequentialFile> file;
    rocksdb::IOStatus status = disk_->GetFileSize(path(segment), {}, &size, nullptr);
    if (status.ok()) status = disk_->NewSequentialFile(path(segment), {}, &file, nullptr);
    if (status.ok()) status = file->Skip(offset);
    if (!status.ok()) return from_rocks(status);
    std::string bytes(std::min(size - std::min(size, offset), max_bytes), '\0');
    rocksdb::Slice got;
    status = file->Read(bytes.size(), {}, &got, bytes.data(), nullptr);
    if (!status.ok()) return from_rocks(status);
    bytes.resize(got.size());
    return bytes;
  }

  Result<std::unique_ptr<SegmentFile>> create(uint64_t segment) override {
    std::unique_ptr<rocksdb::FSWritableFile> file;
    // Preallocated bytes count in the file's size. So a sync within them needn't write the inode too.
    rocksdb::FileOptions options;
    options.fallocate_with_keep_size = false;
    rocksdb::IOStatus status = disk_->NewWritableFile(path(segment), options, &file, nullptr);
    if (!status.ok()) return from_rocks(status);
    std::unique_ptr<SegmentFile> made = std::make_unique<SegmentOnDisk>(std::move(file), 0);
    std::unique_ptr<rocksdb::FSDirectory> directory;
    status = disk_->NewDirectory(dir_, {}, &directory, nullptr);
    if (status.ok()) status = directory->Fsync({}, nullptr);
    if (!status.ok()) return from_rocks(status);
    return made;
  }

  Result<std::unique_ptr<SegmentFile>> reopen(uint64_t segment, uint64_t bytes) override {
    std::unique_ptr<rocksdb::FSWritableFile> file;
    // RocksDB appends to such a file at its size, so preallocated bytes must not count in it.
    rocksdb::IOStatus status = disk_->ReopenWritableFile(path(segment), {}, &file, nullptr);
    // This also tells RocksDB the size of the file, to which it cuts the reserve when it closes it.
    if (status.ok()) status = file->Truncate(bytes, {}, nullptr);
    if (status.ok()) status = file->Sync({}, nullptr);
    if (!status.ok()) return from_rocks(status);
    return std::unique_ptr<SegmentFile>(std::make_unique<SegmentOnDisk>(std::move(file), bytes));
  }

  void remove(uint64_t segment) override {
    disk_->DeleteFile(path(segment), {}, nullptr).PermitUncheckedError();
  }

  Status copy(uint64_t segment, uint64_t max_bytes, const std::string& dir) override {
    const Result<std::string> bytes = read_part(segment, 0, max_bytes);
    if (!bytes.ok()) return bytes.status();
    const Result<std::unique_ptr<SegmentFile>> file =
        SegmentsInDirectory(dir, disk_).create(segment);
    if (!file.ok()) return file.status();
    const Status written = bytes->empty() ? Status() : (*file)->append(*bytes);
    return written.ok() ? (*file)->sync() : written;
  }

  void write_mark(std::string_view bytes, bool is_durable) override {
    if (mark_ == nullptr && !open_mark().ok()) return;
    rocksdb::IOStatus status = mark_->Write(0, bytes, {}, nullptr);
    if (status.ok() && is_durable) status = mark_->Sync({}, nullptr);
    status.PermitUncheckedError();
  }

  std::string read_mark() override {
    std::string bytes;
    return rocksdb::ReadFileToString(disk_.get(), mark_path(), &bytes).ok() ? bytes : std::string();
  }

  void remove_mark() override {
    mark_.reset();
    disk_->DeleteFile(mark_path(), {}, nullptr).PermitUncheckedError();
  }

  OwnFile& own_file() override { return *own_; }

  std::string path(uint64_t segment) const override {
    return dir_ + "/" + segment_file_name(segment);
  }

 private:
  std::string mark_path() const { return dir_ + "/changes.synced"; }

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
  const std::unique_ptr<OwnFile> own_ = own_file_in(dir_, disk_);
  std::unique_ptr<rocksdb::FSRandomRWFile> mark_;  // null: not open yet
};

}  // namespace

std::shared_ptr<SegmentFiles> segment_files_in(std::string dir,
                                               std::shared_ptr<rocksdb::FileSystem> file_system) {
  if (!file_system)
    file_system = std::make_shared<PrivateFileSystem>(rocksdb::FileSystem::Default());
  return std::make_shared<SegmentsInDirectory>(std::move(dir), std::move(file_system));
}

}  // namespace syntropy
