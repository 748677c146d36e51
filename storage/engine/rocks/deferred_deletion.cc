#include "storage/engine/rocks/deferred_deletion.h"

#include <fcntl.h>
#include <unistd.h>

#include "storage/base/thread_role.h"

namespace syntropy {

DeferredDeletion::DeferredDeletion(const std::shared_ptr<rocksdb::FileSystem>& base,
                                   size_t max_files)
    : FileSystemWrapper(base), max_files_(max_files), thread_([this] { close_descriptors(); }) {}

DeferredDeletion::~DeferredDeletion() {
  {
    const std::lock_guard lock(mutex_);
    is_stopping_ = true;
  }
  changed_.notify_one();
  thread_.join();
}

rocksdb::IOStatus DeferredDeletion::DeleteFile(const std::string& path,
                                               const rocksdb::IOOptions& options,
                                               rocksdb::IODebugContext* dbg) {
  // Closing a descriptor of this kind releases none of the process' locks on the file.
  const int descriptor = ::open(path.c_str(), O_PATH | O_NOFOLLOW | O_CLOEXEC);
  rocksdb::IOStatus deleted = target()->DeleteFile(path, options, dbg);
  if (descriptor >= 0 && !hand_over(descriptor)) ::close(descriptor);
  return deleted;
}

bool DeferredDeletion::hand_over(int descriptor) {
  const std::lock_guard lock(mutex_);
  if (descriptors_.size() >= max_files_) return false;
  descriptors_.push_back(descriptor);
  changed_.notify_one();
  return true;
}

void DeferredDeletion::close_descriptors() {
  name_this_thread("deletion");
  std::unique_lock lock(mutex_);
  while (true) {
    changed_.wait(lock, [this] { return is_stopping_ || !descriptors_.empty(); });
    if (descriptors_.empty()) return;
    const int descriptor = descriptors_.front();
    lock.unlock();
    ::close(descriptor);
    lock.lock();
    descriptors_.pop_front();
  }
}

}  // namespace syntropy
