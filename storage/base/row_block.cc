#include "storage/base/row_block.h"

#include <cstring>
#include <new>

#include "storage/base/coding.h"

namespace syntropy {

RowRef RowBlock::make_draft(uint64_t hash, std::string_view key, size_t value_bytes) {
  void* memory = ::operator new(allocated(key.size(), value_bytes));
  auto* block = new (memory) RowBlock(hash, key.size(), value_bytes);
  ByteWriter(block->bytes()).write_bytes(key);
  return RowRef::adopt(block);
}

RowRef RowBlock::make(uint64_t hash, std::string_view key, std::string_view value) {
  RowRef row = make_draft(hash, key, value.size());
  ByteWriter(row->draft()).write_bytes(value);
  return row;
}

RowDigest RowBlock::digest() const {
  if (value_bytes_ < kLongValue) return digest_row(hash_, value());
  char* const place = const_cast<char*>(bytes()) + key_bytes_ + value_bytes_;
  RowDigest digest;
  if (has_digest_) {
    std::memcpy(&digest, place, sizeof(digest));
  } else {
    digest = digest_row(hash_, value());
    std::memcpy(place, &digest, sizeof(digest));
    has_digest_ = true;
  }
  return digest;
}

void RowRef::destroy() {
  block_->~RowBlock();
  ::operator delete(block_);
}

}  // namespace syntropy
