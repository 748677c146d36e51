#include "storage/engine/descriptor_pool.h"

#include <fcntl.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <cassert>
#include <cerrno>
#include <cstdint>
#include <iterator>

namespace syntropy {
namespace {

// openat2(2) of Linux 5.12. The headers that the portable archive is built with are older than that.
constexpr long kOpenat2 = 437;  // on all architectures
constexpr uint64_t kResolveCached = 0x20;
struct OpenHow {
  uint64_t flags = 0;
  uint64_t mode = 0;
  uint64_t resolve = 0;
};

int open_file(const std::string& path, bool waits) {
  if (waits) return ::open(path.c_str(), O_RDONLY | O_CLOEXEC);
  OpenHow how{.flags = O_RDONLY | O_CLOEXEC, .resolve = kResolveCached};
  const long opened = ::syscall(kOpenat2, AT_FDCWD, path.c_str(), &how, sizeof(how));
  if (opened < 0) errno = EAGAIN;  // or a kernel that can't tell
  return static_cast<int>(opened);
}

}  // namespace

DescriptorPool::Use::~Use() {
  if (file_ != nullptr) file_->pool_.give_back(*file_);
}

DescriptorPool::File::~File() {
  const std::lock_guard lock(pool_.mutex_);
  assert(users_ == 0);
  if (descriptor_ >= 0) pool_.close(*this);
}

DescriptorPool::Use DescriptorPool::File::use(bool waits) {
  if (pool_.most_ == 0) {
    const int open = descriptor_.load(std::memory_order_acquire);
    if (open >= 0) return {nullptr, open};
  }
  return pool_.take(*this, waits);
}

void DescriptorPool::File::advise(int advice) {
  const std::lock_guard lock(pool_.mutex_);
  advice_ = advice;
  if (descriptor_ >= 0) (void)::posix_fadvise(descriptor_, 0, 0, advice);
}

DescriptorPool::Use DescriptorPool::take(File& file, bool waits) {
  std::unique_lock lock(mutex_);
  if (file.descriptor_ < 0) {
    const int advice = file.advice_;
    lock.unlock();
    const int opened = open_file(file.path_, waits);
    if (opened < 0) return {nullptr, -1};
    if (advice != POSIX_FADV_NORMAL) (void)::posix_fadvise(opened, 0, 0, advice);
    lock.lock();
    if (file.descriptor_ < 0) {
      file.place_ = open_.insert(open_.begin(), &file);
      file.descriptor_.store(opened, std::memory_order_release);
    } else {
      ::close(opened);  // another thread was faster
    }
  } else {
    open_.splice(open_.begin(), open_, file.place_);
  }
  ++file.users_;
  close_others();
  return {&file, file.descriptor_};
}

void DescriptorPool::give_back(File& file) {
  const std::lock_guard lock(mutex_);
  --file.users_;
  close_others();
}

void DescriptorPool::close_others() {
  if (most_ == 0) return;
  for (auto at = open_.end(); open_.size() > most_ && at != open_.begin();) {
    File& file = **std::prev(at);
    if (file.users_ != 0) {
      --at;
    } else {
      close(file);
    }
  }
}

void DescriptorPool::close(File& file) {
  ::close(file.descriptor_);
  file.descriptor_ = -1;
  open_.erase(file.place_);
}

}  // namespace syntropy
