#include "server/backup/local_store.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <filesystem>

#include "server/system/descriptor.h"

namespace syntropy {
namespace {

class LocalFile final : public FileAppender, public FileSource {
 public:
  LocalFile(std::string path, Descriptor file, uint64_t size)
      : path_(std::move(path)), file_(std::move(file)), size_(size) {}

  Status append(std::string_view bytes) override {
    while (!bytes.empty()) {
      const ssize_t written = ::write(file_.get(), bytes.data(), bytes.size());
      if (written < 0 && errno != EINTR) return file_error("write", path_);
      if (written > 0) bytes.remove_prefix(static_cast<size_t>(written));
    }
    return {};
  }
  Status sync() override {
    return ::fdatasync(file_.get()) == 0 ? Status() : file_error("sync", path_);
  }

  uint64_t size() const override { return size_; }
  Status read(uint64_t offset, std::span<char> out) override {
    for (size_t filled = 0; filled < out.size();) {
      const ssize_t got = ::pread(file_.get(), &out[filled], out.size() - filled,
                                  static_cast<off_t>(offset + filled));
      if (got == 0) return Status::incomplete(path_ + " has become shorter");
      if (got < 0 && errno != EINTR) return file_error("read", path_);
      if (got > 0) filled += static_cast<size_t>(got);
    }
    return {};
  }

 private:
  const std::string path_;
  const Descriptor file_;
  const uint64_t size_;
};

// Makes the names in the folder durable.
Status sync_folder(const std::string& path) {
  const Descriptor folder(::open(path.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  // Some network file systems can't sync a folder.
  if (folder.get() >= 0 && (::fsync(folder.get()) == 0 || errno == EINVAL)) return {};
  return file_error("sync", path);
}

class LocalStore final : public BackupStore {
 public:
  explicit LocalStore(std::string path) : path_(std::move(path)) {}

  std::string path_of(std::string_view name) const override {
    return name.empty() ? path_ : (std::filesystem::path(path_) / name).string();
  }

  Status lock() override {
    if (::mkdir(path_.c_str(), 0700) == 0) {
      if (Status synced = sync_folder(path_ + "/.."); !synced.ok()) return synced;
    } else if (errno != EEXIST) {
      return file_error("create", path_);
    }
    const std::string path = path_of("backup.lock");
    lock_ = Descriptor(::open(path.c_str(), O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600));
    if (lock_.get() < 0) return file_error("create", path);
    if (::flock(lock_.get(), LOCK_EX | LOCK_NB) == 0) return {};
    return errno == EWOULDBLOCK ? has_another_writer() : file_error("lock", path);
  }

  bool has_expiring_lock() const override { return false; }

  Result<std::vector<std::string>> list() override { return list_all({}); }

  Result<std::vector<std::string>> list_all(const std::string& prefix) override {
    std::vector<std::string> names;
    std::error_code error;
    for (std::filesystem::directory_iterator at(path_, error), end; !error && at != end;
         at.increment(error))
      names.push_back(at->path().filename());
    if (error) return Status::io_error("cannot read " + path_ + ": " + error.message());
    std::erase_if(names, [&](const std::string& name) { return !name.starts_with(prefix); });
    return names;
  }

  Status replace(const std::string& name, std::string_view bytes) override {
    const Result<std::unique_ptr<FileAppender>> file = create(name + ".new");
    Status written = file.ok() ? (*file)->append(bytes) : file.status();
    if (written.ok()) written = (*file)->sync();
    if (!written.ok()) return written;
    const std::string temporary = path_of(name + ".new");
    if (::rename(temporary.c_str(), path_of(name).c_str()) != 0)
      return file_error("rename", temporary);
    return sync_folder(path_);
  }

  // The lock keeps all other writers out.
  Status add(const std::string& name, std::string_view bytes) override {
    return replace(name, bytes);
  }

  Result<std::string> read(const std::string& name) override {
    const Result<std::unique_ptr<FileSource>> file = open(name);
    if (!file.ok()) return file.status();
    std::string bytes((*file)->size(), '\0');
    if (Status got = (*file)->read(0, bytes); !got.ok()) return got;
    return bytes;
  }

  Result<std::unique_ptr<FileAppender>> create(const std::string& name) override {
    const std::string path = path_of(name);
    Descriptor file(
        ::open(path.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_NOFOLLOW | O_CLOEXEC, 0600));
    if (file.get() < 0) return file_error("create", path);
    return std::unique_ptr<FileAppender>(std::make_unique<LocalFile>(path, std::move(file), 0));
  }

  Result<std::unique_ptr<FileSource>> open(const std::string& name) override {
    const std::string path = path_of(name);
    Descriptor file(::open(path.c_str(), O_RDONLY | O_CLOEXEC));
    struct stat about {};
    if (file.get() < 0 || ::fstat(file.get(), &about) != 0)
      return errno == ENOENT ? Status::not_found(path + " is missing") : file_error("open", path);
    return std::unique_ptr<FileSource>(
        std::make_unique<LocalFile>(path, std::move(file), static_cast<uint64_t>(about.st_size)));
  }

  Status remove(const std::string& name) override {
    for (const std::string& path : {path_of(name), path_of(name + ".new")}) {
      if (::unlink(path.c_str()) != 0 && errno != ENOENT) return file_error("remove", path);
    }
    return {};
  }

 private:
  const std::string path_;
  Descriptor lock_;
};

}  // namespace

Status file_error(std::string_view verb, const std::string& path) {
  return Status::io_error(fmt::format("cannot {} {}: {}", verb, path, std::strerror(errno)));
}

std::unique_ptr<BackupStore> make_local_store(std::string path) {
  return std::make_unique<LocalStore>(std::move(path));
}

}  // namespace syntropy
