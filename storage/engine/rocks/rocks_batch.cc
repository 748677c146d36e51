#include "storage/engine/rocks/rocks_batch.h"

#include <utility>

#include "storage/base/coding.h"

namespace syntropy {
namespace {

constexpr uint8_t kEraseTag = 0;
constexpr uint8_t kPutTag = 1;

// Hands its bytes back, so that the next batch needs no new memory.
class LentBatch final : public rocksdb::WriteBatch {
 public:
  explicit LentBatch(std::string&& bytes) : WriteBatch(std::move(bytes)) {}
  std::string hand_back() { return std::move(rep_); }
};

// The tag and the key, and room for so many further bytes.
ByteWriter begin_record(std::string* batch, uint8_t tag, std::string_view key, size_t further) {
  ByteWriter record = append_room(batch, 1 + varint_size(key.size()) + key.size() + further);
  record.write_le<uint8_t>(tag);
  record.write_varint(key.size());
  record.write_bytes(key);
  return record;
}

}  // namespace

void RocksBatch::put(std::string_view key, std::string_view value) {
  is_too_large_ = is_too_large_ || key.size() > UINT32_MAX || value.size() > UINT32_MAX;
  if (is_too_large_) return;
  begin_record(&bytes_, kPutTag, key, varint_size(value.size())).write_varint(value.size());
  bytes_.append(value);
  ++count_;
}

void RocksBatch::erase(std::string_view key) {
  is_too_large_ = is_too_large_ || key.size() > UINT32_MAX;
  if (is_too_large_) return;
  begin_record(&bytes_, kEraseTag, key, 0);
  ++count_;
}

void RocksBatch::clear() {
  bytes_.assign(kHeaderBytes, '\0');
  count_ = 0;
  is_too_large_ = false;
}

rocksdb::Status RocksBatch::lend(
    const std::function<rocksdb::Status(rocksdb::WriteBatch*)>& write) {
  if (is_too_large_) return rocksdb::Status::InvalidArgument("a key or value has 4 GiB or more");
  store_le<uint32_t>(&bytes_[sizeof(uint64_t)], count_);
  LentBatch batch(std::move(bytes_));
  rocksdb::Status status = write(&batch);
  bytes_ = batch.hand_back();
  return status;
}

}  // namespace syntropy
