// DeferredDeletion: a layer under RocksDB and the log, which frees a deleted file's space in the
// background. RocksDB's SstFileManager can do that too, but knows nothing of the log's segments.
//
// Freeing a large file takes tenths of a second where the file system tells the disk of it (the mount
// option `discard`). Meanwhile a write-back or a flush would stand still, and soon all writers. So the
// name goes at once, while a descriptor keeps the file. A thread closes that descriptor.
//
// For files of storage/ and tests only: RocksDB stays out of other headers.
//
// Thread safety: any thread.
#pragma once

#include <rocksdb/file_system.h>

#include <atomic>
#include <memory>
#include <string>

#include "storage/base/threads/job_threads.h"

namespace syntropy {

class DeferredDeletion final : public rocksdb::FileSystemWrapper {
 public:
  /// While `max_files` wait to be freed, or no descriptor is left, a deletion frees its file itself.
  DeferredDeletion(const std::shared_ptr<rocksdb::FileSystem>& base, size_t max_files);
  /// Waits until all files are freed.
  ~DeferredDeletion() override;

  const char* Name() const override { return "SyntropyDeferredDeletion"; }
  rocksdb::IOStatus DeleteFile(const std::string& path, const rocksdb::IOOptions& options,
                               rocksdb::IODebugContext* dbg) override;

 private:
  bool hand_over(int descriptor);

  const size_t max_files_;
  std::atomic<size_t> files_{0};  // that wait to be freed
  JobThreads closer_;
};

}  // namespace syntropy
