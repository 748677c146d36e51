#include "storage/engine/rocks/page_cache_reads.h"

#include <fcntl.h>
#include <sys/uio.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <utility>

#include "storage/engine/rocks/rocks_damage.h"

namespace syntropy {

using rocksdb::FileOptions;
using rocksdb::FSRandomAccessFile;
using rocksdb::IODebugContext;
using rocksdb::IOOptions;
using rocksdb::IOStatus;
using rocksdb::Slice;

namespace {

enum class Patience { kWaits, kHasNotWaited, kWouldHaveWaited };
thread_local Patience patience = Patience::kWaits;

IOStatus would_wait() {
  patience = Patience::kWouldHaveWaited;
  return IOStatus::Aborted("not in the page cache");
}

// How many of `bytes` there are from `offset` on: fewer at the end of the file, and, with
// RWF_NOWAIT in `flags`, where it would have to wait. -1: see errno.
ssize_t read_at(int file, uint64_t offset, size_t bytes, char* out, int flags) {
  size_t done = 0;
  while (done < bytes) {
    iovec part{out + done, bytes - done};
    const ssize_t got = preadv2(file, &part, 1, static_cast<off_t>(offset + done), flags);
    if (got < 0 && errno == EINTR) continue;
    if (got < 0 && done == 0) return got;
    if (got <= 0) break;
    done += static_cast<size_t>(got);
  }
  return static_cast<ssize_t>(done);
}

// A file of the operating system's: one descriptor serves both ways of reading.
class DiskFile final : public FSRandomAccessFile {
 public:
  DiskFile(DescriptorPool& pool, const std::string& path) : file_(pool, path) {}

  bool can_be_opened() { return file_.use(/*waits=*/true).get() >= 0; }

  IOStatus Read(uint64_t offset, size_t bytes, const IOOptions&, Slice* result, char* scratch,
                IODebugContext*) const override {
    const bool waits = patience == Patience::kWaits;
    const DescriptorPool::Use file = file_.use(waits);
    const ssize_t got =
        file.get() < 0 ? -1 : read_at(file.get(), offset, bytes, scratch, waits ? 0 : RWF_NOWAIT);
    if (!waits && got != static_cast<ssize_t>(bytes)) return would_wait();
    if (got < 0) {
      return IOStatus::IOError("cannot read " + std::to_string(bytes) + " bytes at " +
                                   std::to_string(offset) + " of " + file_.path(),
                               std::strerror(errno));
    }
    *result = Slice(scratch, static_cast<size_t>(got));
    return IOStatus::OK();
  }

  IOStatus Prefetch(uint64_t offset, size_t bytes, const IOOptions&, IODebugContext*) override {
    // From version 8.5 on, a compaction whose file prefetches reads each block by itself. Otherwise
    // it fills a buffer of its own with one read.
    if (is_compacting()) return IOStatus::NotSupported();
    return advise(offset, bytes, POSIX_FADV_WILLNEED);
  }
  IOStatus InvalidateCache(size_t offset, size_t bytes) override {
    return advise(offset, bytes, POSIX_FADV_DONTNEED);
  }
  void Hint(AccessPattern pattern) override {
    if (pattern == kRandom) file_.advise(POSIX_FADV_RANDOM);
    if (pattern == kSequential) file_.advise(POSIX_FADV_SEQUENTIAL);
    if (pattern == kNormal) file_.advise(POSIX_FADV_NORMAL);
  }

 private:
  IOStatus advise(uint64_t offset, size_t bytes, int advice) const {
    const DescriptorPool::Use file = file_.use(/*waits=*/true);
    const int failure =
        posix_fadvise(file.get(), static_cast<off_t>(offset), static_cast<off_t>(bytes), advice);
    return failure == 0 ? IOStatus::OK() : IOStatus::IOError(file_.path(), std::strerror(failure));
  }

  mutable DescriptorPool::File file_;
};

// A file of a layer that has its own ways, and that is asked only by those who wait.
class LayeredFile final : public rocksdb::FSRandomAccessFileOwnerWrapper {
 public:
  LayeredFile(DescriptorPool& pool, std::unique_ptr<FSRandomAccessFile>&& file,
              const std::string& path)
      : FSRandomAccessFileOwnerWrapper(std::move(file)), file_(pool, path) {}

  IOStatus Read(uint64_t offset, size_t bytes, const IOOptions& options, Slice* result,
                char* scratch, IODebugContext* dbg) const override {
    if (patience == Patience::kWaits) {
      return target()->Read(offset, bytes, options, result, scratch, dbg);
    }
    const DescriptorPool::Use file = file_.use(/*waits=*/false);
    if (file.get() < 0) return would_wait();
    const ssize_t got = read_at(file.get(), offset, bytes, scratch, RWF_NOWAIT);
    if (got != static_cast<ssize_t>(bytes)) return would_wait();
    *result = Slice(scratch, bytes);
    return IOStatus::OK();
  }

 private:
  mutable DescriptorPool::File file_;
};

}  // namespace

PageCacheOnly::PageCacheOnly() { patience = Patience::kHasNotWaited; }

PageCacheOnly::~PageCacheOnly() { patience = Patience::kWaits; }

bool PageCacheOnly::would_have_waited() const { return patience == Patience::kWouldHaveWaited; }

PageCacheReads::PageCacheReads(const std::shared_ptr<rocksdb::FileSystem>& base,
                               size_t most_descriptors)
    : FileSystemWrapper(base),
      on_disk_(base == rocksdb::FileSystem::Default()),
      pool_(most_descriptors) {}

IOStatus PageCacheReads::NewRandomAccessFile(const std::string& path, const FileOptions& options,
                                             std::unique_ptr<FSRandomAccessFile>* file,
                                             IODebugContext* dbg) {
  if (patience != Patience::kWaits) return would_wait();
  if (on_disk_) {
    auto opened = std::make_unique<DiskFile>(pool_, path);
    if (opened->can_be_opened()) {
      *file = std::move(opened);
      return IOStatus::OK();
    }
    // RocksDB's own attempt says why it can't be, in the words that others know.
  }
  IOStatus status = target()->NewRandomAccessFile(path, options, file, dbg);
  if (status.ok()) *file = std::make_unique<LayeredFile>(pool_, std::move(*file), path);
  return status;
}

}  // namespace syntropy
