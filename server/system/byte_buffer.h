// ByteBuffer: bytes in one piece of memory, for input that may become very long.
//
// A std::string copies all its bytes whenever it doubles, which stops the thread for a tenth of a
// second at 100 MB. A long ByteBuffer has pages of its own instead, which the kernel moves without a copy.
//
// A function that needs more memory throws std::bad_alloc if there is none, as a std::string does.
//
// Thread safety: a value. mapped_bytes() from any thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>
#include <utility>

namespace syntropy {

class ByteBuffer {
 public:
  /// A larger capacity is mapped. Fresh pages cost more than the allocator's used ones.
  static constexpr size_t kMaxHeapBytes = size_t{4} << 20;

  ByteBuffer() = default;
  /// Views stay valid, and `other` is empty afterwards.
  ByteBuffer(ByteBuffer&& other) noexcept
      : data_(std::exchange(other.data_, nullptr)),
        size_(std::exchange(other.size_, 0)),
        capacity_(std::exchange(other.capacity_, 0)) {}
  ByteBuffer& operator=(ByteBuffer&& other) noexcept {
    std::swap(data_, other.data_);
    std::swap(size_, other.size_);
    std::swap(capacity_, other.capacity_);
    return *this;
  }
  ByteBuffer(const ByteBuffer&) = delete;
  ByteBuffer& operator=(const ByteBuffer&) = delete;
  ~ByteBuffer();

  std::string_view view() const { return {data_, size_}; }
  size_t size() const { return size_; }
  bool empty() const { return size_ == 0; }
  size_t capacity() const { return capacity_; }

  // After these, no view is valid. `bytes` must not point into the buffer.
  void append(std::string_view bytes) {
    if (!bytes.empty()) replace(size_, 0, bytes);
  }
  /// Puts `bytes` in the place of the `count` bytes at `offset`, which lie within the buffer.
  void replace(size_t offset, size_t count, std::string_view bytes);
  /// Gives it exactly this capacity, which is at least its size.
  void set_capacity(size_t capacity);

  /// The capacity of all mapped buffers of the process. The allocator's figures leave it out.
  static uint64_t mapped_bytes();

 private:
  char* data_ = nullptr;
  size_t size_ = 0;
  size_t capacity_ = 0;
};

}  // namespace syntropy
