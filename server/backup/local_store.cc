#include "server/backup/local_store.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <filesystem>
#include <sstream>

#include "server/system/descriptor.h"
#include "storage/base/random.h"

namespace syntropy {
namespace {

constexpr char kLockFile[] = "backup.lock";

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
  LocalStore(std::string path, BackupWriter writer)
      : path_(std::move(path)), writer_(std::move(writer)) {}

  std::string path_of(std::string_view name) const override {
    return name.empty() ? path_ : (std::filesystem::path(path_) / name).string();
  }

  Status lock() override {
    if (::mkdir(path_.c_str(), 0700) == 0) {
      if (Status synced = sync_folder(path_ + "/.."); !synced.ok()) return synced;
    } else if (errno != EEXIST) {
      return file_error("create", path_);
    }
    const std::string path = path_of(kLockFile);
    Descriptor file(::open(path.c_str(), O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600));
    if (file.get() < 0) return file_error("create", path);
    if (::flock(file.get(), LOCK_EX | LOCK_NB) == 0) {
      lock_ = std::move(file);
      return name_holder(lock_);
    }
    if (errno != EWOULDBLOCK) return file_error("lock", path);
    return supersedes_holder() ? take_over_lock() : has_another_writer();
  }

  Status confirm_lock() override {
    if (lock_.get() < 0) return {};
    const std::string path = path_of(kLockFile);
    struct stat locked {};
    struct stat named {};
    if (::stat(path.c_str(), &named) != 0 || ::fstat(lock_.get(), &locked) != 0)
      return file_error("find", path);
    if (named.st_dev == locked.st_dev && named.st_ino == locked.st_ino) return {};
    return Status::io_error("another writer has taken over " + path);
  }

  bool has_expiring_lock() const override { return is_member(); }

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
    if (Status written = write_synced(name + ".new", bytes); !written.ok()) return written;
    const std::string temporary = path_of(name + ".new");
    if (::rename(temporary.c_str(), path_of(name).c_str()) != 0)
      return file_error("rename", temporary);
    return sync_folder(path_);
  }

  Status add(const std::string& name, std::string_view bytes) override {
    // A lock that nobody can take over keeps all other writers out.
    if (!has_expiring_lock()) return replace(name, bytes);
    const std::string temporary = path_of(own_temporary_);
    Status added = write_synced(own_temporary_, bytes);
    if (added.ok()) added = confirm_lock();
    if (added.ok()) added = link_new(temporary, path_of(name));
    ::unlink(temporary.c_str());
    return added.ok() ? sync_folder(path_) : added;
  }

  Result<std::string> read(const std::string& name) override {
    const Result<std::unique_ptr<FileSource>> file = open(name);
    if (!file.ok()) return file.status();
    std::string bytes((*file)->size(), '\0');
    if (Status got = (*file)->read(0, bytes); !got.ok()) return got;
    return bytes;
  }

  Result<std::unique_ptr<FileAppender>> create(const std::string& name) override {
    if (Status held = confirm_lock(); !held.ok()) return held;
    const std::string path = path_of(name);
    // Without O_APPEND, a file that someone has cut would get its size back, with a hole.
    Descriptor file(::open(path.c_str(),
                           O_WRONLY | O_CREAT | O_TRUNC | O_APPEND | O_NOFOLLOW | O_CLOEXEC, 0600));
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
    if (Status held = confirm_lock(); !held.ok()) return held;
    for (const std::string& path : {path_of(name), path_of(name + ".new")}) {
      if (::unlink(path.c_str()) != 0 && errno != ENOENT) return file_error("remove", path);
    }
    return {};
  }

 private:
  bool is_member() const { return writer_.term != 0; }

  // holder := (group " " term "\n")?
  Status name_holder(const Descriptor& file) const {
    const std::string holder =
        is_member() ? fmt::format("{} {}\n", writer_.group, writer_.term) : "";
    errno = ENOSPC;  // a short write sets none
    // An NFS client shows the name to other machines only after a sync.
    const bool is_named =
        ::ftruncate(file.get(), 0) == 0 &&
        ::pwrite(file.get(), holder.data(), holder.size(), 0) == std::ssize(holder) &&
        ::fdatasync(file.get()) == 0;
    return is_named ? Status() : file_error("write", path_of(kLockFile));
  }

  bool supersedes_holder() {
    const Result<std::string> holder = read(kLockFile);
    std::istringstream words(holder.ok() ? *holder : "");
    std::string group;
    uint64_t term = 0;
    return words >> group >> term && group == writer_.group && term < writer_.term;
  }

  // The former holder keeps its flock(), on a file that has no name any more.
  Status take_over_lock() {
    const std::string temporary = path_of(own_temporary_);
    Descriptor file(::open(temporary.c_str(), O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0600));
    if (file.get() < 0) return file_error("create", temporary);
    Status taken = ::flock(file.get(), LOCK_EX | LOCK_NB) == 0 ? name_holder(file)
                                                               : file_error("lock", temporary);
    if (taken.ok() && ::rename(temporary.c_str(), path_of(kLockFile).c_str()) != 0)
      taken = file_error("rename", temporary);
    if (taken.ok()) lock_ = std::move(file);
    if (!taken.ok()) ::unlink(temporary.c_str());
    return taken;
  }

  Status write_synced(const std::string& name, std::string_view bytes) {
    const Result<std::unique_ptr<FileAppender>> file = create(name);
    const Status written = file.ok() ? (*file)->append(bytes) : file.status();
    return written.ok() ? (*file)->sync() : written;
  }

  // Gives the file `from` the name `to`, unless that name exists.
  static Status link_new(const std::string& from, const std::string& to) {
    if (::link(from.c_str(), to.c_str()) == 0) return {};
    if (errno == EEXIST || ::access(to.c_str(), F_OK) == 0)
      return Status::io_error("another writer has written " + to);
    // Some shares have no links.
    return ::rename(from.c_str(), to.c_str()) == 0 ? Status() : file_error("rename", from);
  }

  const std::string path_;
  const BackupWriter writer_;
  const std::string own_temporary_ =
      fmt::format("backup.{:016x}.new", SeededRandom(system_seed()).next());
  Descriptor lock_;  // none: this store only reads
};

}  // namespace

Status file_error(std::string_view verb, const std::string& path) {
  return Status::io_error(fmt::format("cannot {} {}: {}", verb, path, std::strerror(errno)));
}

std::unique_ptr<BackupStore> make_local_store(std::string path, BackupWriter writer) {
  return std::make_unique<LocalStore>(std::move(path), std::move(writer));
}

}  // namespace syntropy
