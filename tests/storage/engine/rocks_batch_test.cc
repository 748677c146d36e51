#include "storage/engine/rocks/rocks_batch.h"

#include <gtest/gtest.h>

#include <string>

namespace syntropy {
namespace {

std::string bytes_of(RocksBatch& batch) {
  std::string bytes;
  const auto copy = [&](rocksdb::WriteBatch* lent) {
    bytes = lent->Data();
    return rocksdb::Status::OK();
  };
  EXPECT_TRUE(batch.lend(copy).ok());
  return bytes;
}

TEST(RocksBatch, HasTheBytesThatRocksDbWouldWrite) {
  RocksBatch ours;
  rocksdb::WriteBatch theirs;
  for (const size_t size : {0u, 1u, 127u, 128u, 16'383u, 16'384u}) {
    const std::string text(size, 'x');
    ours.put(text, "v");
    ours.put("k", text);
    ours.erase(text);
    ASSERT_TRUE(theirs.Put(text, "v").ok() && theirs.Put("k", text).ok() &&
                theirs.Delete(text).ok());
    EXPECT_EQ(bytes_of(ours), theirs.Data()) << size;
    EXPECT_EQ(ours.bytes(), theirs.GetDataSize());
  }
  ours.clear();
  EXPECT_TRUE(ours.empty());
  EXPECT_EQ(bytes_of(ours), rocksdb::WriteBatch().Data());
}

TEST(RocksBatch, IsNotWrittenIfAValueIsTooLarge) {
  RocksBatch batch;
  batch.put("a", "1");
  const std::string value = "never read";
  batch.put("b", {value.data(), size_t{1} << 32});
  const auto write = [](rocksdb::WriteBatch*) { return rocksdb::Status::OK(); };
  EXPECT_TRUE(batch.lend(write).IsInvalidArgument());
  batch.clear();
  EXPECT_TRUE(batch.lend(write).ok());
}

}  // namespace
}  // namespace syntropy
