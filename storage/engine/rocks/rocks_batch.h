// RocksBatch: the changes of one write, in the bytes that RocksDB logs. WriteBatch::Put() costs over
// twice as much for a small row, because it provides for savepoints, timestamps and column families.
//
//   batch  := sequence:u64le count:u32le record*
//   record := 0x01 bytes(key) bytes(value) | 0x00 bytes(key)
//   bytes  := length:varint32 byte*
//
// For files of storage/ and tests only: RocksDB stays out of other headers.
//
// Thread safety: one thread at a time.
#pragma once

#include <rocksdb/write_batch.h>

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

#include "storage/engine/engine.h"

namespace syntropy {

class RocksBatch final : public EngineBatch {
 public:
  void put(std::string_view key, std::string_view value) override;
  void erase(std::string_view key) override;
  void clear() override;
  bool empty() const override { return count_ == 0 && !is_too_large_; }
  size_t bytes() const override { return bytes_.size(); }

  /// Returns what `write` does with the batch. If a key or value had 4 GiB or more, it returns
  /// InvalidArgument instead.
  rocksdb::Status lend(const std::function<rocksdb::Status(rocksdb::WriteBatch*)>& write);

 private:
  static constexpr size_t kHeaderBytes = sizeof(uint64_t) + sizeof(uint32_t);

  std::string bytes_ = std::string(kHeaderBytes, '\0');
  uint32_t count_ = 0;
  bool is_too_large_ = false;
};

}  // namespace syntropy
