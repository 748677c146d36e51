#include "storage/engine/rocks/deferred_deletion.h"

#include <fcntl.h>
#include <unistd.h>

#include "storage/base/thread_role.h"

namespace syntropy {

DeferredDeletion::DeferredDeletion(const std::shared_ptr<rocksdb::FileSystem>& base,
                                   size_t max_files)
    : FileSystemWrapper(base),
      max_files_(max_files),
      closer_(1, [] { name_this_thread("deletion"); }) {}

DeferredDeletion::~DeferredDeletion() { closer_.finish(); }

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
  if (files_++ >= max_files_) {
    --files_;
    return false;
  }
  closer_.post([this, descriptor] {
    ::close(descriptor);
    --files_;
  });
  return true;
}

}  // namespace syntropy
