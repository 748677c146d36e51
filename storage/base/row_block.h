// RowBlock: a row or a local record in memory. A tick makes it, and then the row cache and the engine
// share it, so a commit copies no value.
//
// Thread safety: a committed block may be read, and its references copied, from any thread.
#pragma once

#include <algorithm>
#include <atomic>
#include <bit>
#include <cstdint>
#include <string_view>
#include <utility>

#include "storage/base/row_digest.h"

namespace syntropy {

class RowRef;

/// An encoded row with its encoded key, counted by reference, in one allocation. Once it is committed,
/// it never changes.
class RowBlock {
 public:
  static RowRef make(uint64_t hash, std::string_view key, std::string_view value);
  /// The same with a value of so many bytes, which the caller writes to draft().
  static RowRef make_draft(uint64_t hash, std::string_view key, size_t value_bytes);

  /// The bytes of the value. For the tick that has made the block, until anybody else sees the block
  /// or its digest.
  char* draft() const { return const_cast<char*>(bytes()) + key_bytes_; }
  /// Asks the processor for the first bytes, all at once: for who will jump around in them.
  void prefetch() const {
    const size_t end = std::min<size_t>(key_bytes_ + value_bytes_, 1024);
    for (size_t at = 64; at < end; at += 64) __builtin_prefetch(bytes() + at);
  }

  uint64_t hash() const { return hash_; }
  std::string_view key() const { return {bytes(), key_bytes_}; }
  std::string_view value() const { return {bytes() + key_bytes_, value_bytes_}; }
  /// A long row keeps it once it was asked for: to go through all of the row again, when it is
  /// replaced, would take as long as to write the new one. For one thread at a time: who holds the
  /// keyspace's lock exclusively.
  RowDigest digest() const;
  /// Whether somebody has found that the payload is well-formed. Any thread.
  bool was_checked() const { return was_checked_.load(std::memory_order_relaxed); }
  void note_checked() const { was_checked_.store(true, std::memory_order_relaxed); }
  /// What it takes of the heap: allocators round sizes up.
  size_t footprint() const {
    const size_t bytes = allocated(key_bytes_, value_bytes_);
    const size_t step = std::max<size_t>(16, std::bit_floor(bytes - 1) / 4);
    return (bytes + step - 1) / step * step;
  }

 private:
  friend class RowRef;

  RowBlock(uint64_t hash, size_t key_bytes, size_t value_bytes)
      : hash_(hash),
        key_bytes_(static_cast<uint32_t>(key_bytes)),
        value_bytes_(static_cast<uint32_t>(value_bytes)) {}
  // From here on XXH3 takes several times as long to begin.
  static constexpr size_t kLongValue = 241;
  static constexpr size_t allocated(size_t key_bytes, size_t value_bytes) {
    const size_t digest_bytes = value_bytes >= kLongValue ? sizeof(RowDigest) : 0;
    return sizeof(RowBlock) + key_bytes + value_bytes + digest_bytes;
  }
  const char* bytes() const { return reinterpret_cast<const char*>(this + 1); }
  char* bytes() { return reinterpret_cast<char*>(this + 1); }

  const uint64_t hash_;
  const uint32_t key_bytes_;
  const uint32_t value_bytes_;
  std::atomic<uint32_t> refs_{1};
  mutable bool has_digest_ = false;  // behind the value
  mutable std::atomic<bool> was_checked_{false};
};

/// Owns one reference to a RowBlock, or none.
class RowRef {
 public:
  RowRef() = default;
  explicit RowRef(RowBlock* block) : block_(block) { retain(); }
  RowRef(const RowRef& other) : block_(other.block_) { retain(); }
  RowRef(RowRef&& other) noexcept : block_(std::exchange(other.block_, nullptr)) {}
  RowRef& operator=(RowRef other) noexcept {
    std::swap(block_, other.block_);
    return *this;
  }
  ~RowRef() { release(); }

  explicit operator bool() const { return block_ != nullptr; }
  const RowBlock* operator->() const { return block_; }
  const RowBlock* get() const { return block_; }

  /// Gives the reference away, to be taken back by adopt().
  RowBlock* detach() { return std::exchange(block_, nullptr); }
  static RowRef adopt(RowBlock* block) {
    RowRef row;
    row.block_ = block;
    return row;
  }

 private:
  void retain() {
    if (block_ != nullptr) block_->refs_.fetch_add(1, std::memory_order_relaxed);
  }
  void release() {
    if (block_ != nullptr && block_->refs_.fetch_sub(1, std::memory_order_acq_rel) == 1) destroy();
  }
  void destroy();

  RowBlock* block_ = nullptr;
};

}  // namespace syntropy
