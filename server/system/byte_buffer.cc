#include "server/system/byte_buffer.h"

#include <sys/mman.h>

#include <algorithm>
#include <atomic>
#include <cassert>
#include <cstring>
#include <memory>
#include <new>

namespace syntropy {
namespace {

std::atomic<uint64_t> all_mapped_bytes{0};

bool is_mapped(size_t capacity) { return capacity > ByteBuffer::kMaxHeapBytes; }

char* checked_mapping(void* pages, size_t old_capacity, size_t capacity) {
  if (pages == MAP_FAILED) throw std::bad_alloc();
  all_mapped_bytes += capacity - old_capacity;
  return static_cast<char*>(pages);
}

char* allocate_buffer(size_t capacity) {
  if (capacity == 0) return nullptr;
  if (!is_mapped(capacity)) return std::allocator<char>().allocate(capacity);
  return checked_mapping(
      ::mmap(nullptr, capacity, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0), 0,
      capacity);
}

void free_buffer(char* data, size_t capacity) {
  if (is_mapped(capacity)) {
    (void)::munmap(data, capacity);  // fails only for a range that is no mapping
    all_mapped_bytes -= capacity;
  } else if (capacity != 0) {
    std::allocator<char>().deallocate(data, capacity);
  }
}

}  // namespace

ByteBuffer::~ByteBuffer() { free_buffer(data_, capacity_); }

void ByteBuffer::replace(size_t offset, size_t count, std::string_view bytes) {
  assert(offset <= size_ && count <= size_ - offset);
  const size_t size = size_ - count + bytes.size();
  if (size > capacity_) set_capacity(std::max(size, 2 * capacity_));
  const size_t behind = size_ - offset - count;
  if (behind != 0 && count != bytes.size())
    std::memmove(data_ + offset + bytes.size(), data_ + offset + count, behind);
  bytes.copy(data_ + offset, bytes.size());
  size_ = size;
}

void ByteBuffer::set_capacity(size_t capacity) {
  assert(capacity >= size_);
  if (is_mapped(capacity_) && is_mapped(capacity)) {
    data_ =
        checked_mapping(::mremap(data_, capacity_, capacity, MREMAP_MAYMOVE), capacity_, capacity);
  } else {
    char* const data = allocate_buffer(capacity);
    view().copy(data, size_);
    free_buffer(std::exchange(data_, data), capacity_);
  }
  capacity_ = capacity;
}

uint64_t ByteBuffer::mapped_bytes() { return all_mapped_bytes; }

}  // namespace syntropy
