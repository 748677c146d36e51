// Memory of memtables, used again and again: the first touch of a page costs the writer a page
// fault, and what a flushed memtable leaves behind has had it.
//
// Thread safety: MemtablePool: any thread. MemtableMemory: one thread at a time; used(): any.
#pragma once

#include <atomic>
#include <cstddef>
#include <memory>
#include <mutex>
#include <utility>
#include <vector>

namespace syntropy {

/// Blocks that no memtable uses, up to `most_bytes` of them.
class MemtablePool {
 public:
  static constexpr size_t kBlockBytes = size_t{128} << 10;
  using Block = std::unique_ptr<char[]>;

  explicit MemtablePool(size_t most_bytes) : most_blocks_(most_bytes / kBlockBytes) {}

  /// Its bytes are undefined.
  Block take() {
    {
      const std::lock_guard lock(mutex_);
      if (!spare_.empty()) {
        Block block = std::move(spare_.back());
        spare_.pop_back();
        return block;
      }
    }
    return Block(new char[kBlockBytes]);
  }

  void give(Block block) {
    const std::lock_guard lock(mutex_);
    if (spare_.size() < most_blocks_) spare_.push_back(std::move(block));
  }

 private:
  const size_t most_blocks_;
  std::mutex mutex_;
  std::vector<Block> spare_;
};

/// What one memtable allocates, and frees only when it ends.
class MemtableMemory {
 public:
  explicit MemtableMemory(std::shared_ptr<MemtablePool> pool) : pool_(std::move(pool)) {}
  ~MemtableMemory() {
    for (auto& block : blocks_) pool_->give(std::move(block));
  }
  MemtableMemory(const MemtableMemory&) = delete;
  MemtableMemory& operator=(const MemtableMemory&) = delete;

  /// Aligned to eight bytes; never null.
  char* allocate(size_t bytes) {
    bytes = (bytes + kWord - 1) / kWord * kWord;
    used_.store(used() + bytes, std::memory_order_relaxed);
    if (bytes > kLargeBytes) {
      large_.emplace_back(new char[bytes]);
      return large_.back().get();
    }
    if (bytes > left_) {
      blocks_.push_back(pool_->take());
      next_ = blocks_.back().get();
      left_ = MemtablePool::kBlockBytes;
    }
    char* const memory = next_;
    next_ += bytes;
    left_ -= bytes;
    return memory;
  }

  /// Bytes allocated; the last block may have as many as kBlockBytes more.
  size_t used() const { return used_.load(std::memory_order_relaxed); }

 private:
  static constexpr size_t kWord = sizeof(void*);
  static constexpr size_t kLargeBytes = MemtablePool::kBlockBytes / 4;

  const std::shared_ptr<MemtablePool> pool_;
  std::vector<MemtablePool::Block> blocks_;
  std::vector<std::unique_ptr<char[]>> large_;
  char* next_ = nullptr;
  size_t left_ = 0;
  std::atomic<size_t> used_{0};
};

}  // namespace syntropy
