#include "storage/engine/rocks/background_threads.h"

#include <rocksdb/env.h>

#include <filesystem>
#include <fstream>
#include <string>
#include <thread>

namespace syntropy {
namespace {

// Only the kernel knows when a thread has released its last lock: RocksDB detaches those that end.
int count_pool_threads() {
  int count = 0;
  std::error_code error;
  for (std::filesystem::directory_iterator task("/proc/self/task", error), end;
       !error && task != end; task.increment(error)) {
    std::string name;
    std::getline(std::ifstream(task->path() / "comm"), name);
    if (name.starts_with("rocksdb:")) ++count;
  }
  return count;
}

}  // namespace

bool BackgroundThreadsPause::begin(std::chrono::milliseconds timeout) {
  constexpr std::chrono::microseconds kPollInterval{200};
  const auto deadline = std::chrono::steady_clock::now() + timeout;
  rocksdb::Env& env = *rocksdb::Env::Default();
  // Another copy of RocksDB in this process has pools of its own, whose threads stay.
  int staying = count_pool_threads();
  for (int priority = rocksdb::Env::BOTTOM; priority <= rocksdb::Env::HIGH; ++priority) {
    sizes_.push_back(env.GetBackgroundThreads(static_cast<rocksdb::Env::Priority>(priority)));
    staying -= sizes_.back();
    env.SetBackgroundThreads(0, static_cast<rocksdb::Env::Priority>(priority));
  }
  const bool sees_all_threads = staying >= 0;
  while (sees_all_threads && std::chrono::steady_clock::now() < deadline) {
    if (count_pool_threads() <= staying) return true;
    std::this_thread::sleep_for(kPollInterval);
  }
  return false;
}

void BackgroundThreadsPause::end() {
  for (size_t priority = 0; priority < sizes_.size(); ++priority) {
    rocksdb::Env::Default()->IncBackgroundThreadsIfNeeded(
        sizes_[priority], static_cast<rocksdb::Env::Priority>(priority));
  }
  sizes_.clear();
}

}  // namespace syntropy
