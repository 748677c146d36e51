// The program is linked with syntropy_crc32c, as the server is.
#include <gtest/gtest.h>

#include <cstddef>
#include <cstdint>
#include <random>
#include <string>

namespace rocksdb::crc32c {
uint32_t Extend(uint32_t crc, const char* data, size_t size);
}

namespace syntropy {

uint32_t extend_by_rocksdb(uint32_t crc, const char* data,
                           size_t size) asm("__real__ZN7rocksdb6crc32c6ExtendEjPKcm");

namespace {

TEST(RocksCrc32c, IsTheValueThatTheStandardGives) {
  EXPECT_EQ(rocksdb::crc32c::Extend(0, "123456789", 9), 0xe3069283u);
  EXPECT_EQ(rocksdb::crc32c::Extend(0, "", 0), 0u);
}

TEST(RocksCrc32c, IsWhatRocksdbComputesItself) {
  std::mt19937_64 random(20);
  std::string bytes(40'000, '\0');
  for (char& byte : bytes) byte = static_cast<char>(random());
  uint32_t ours = 0;
  uint32_t theirs = 0;
  for (int i = 0; i < 500; ++i) {
    const size_t size = random() % (i % 10 == 0 ? bytes.size() : 300);
    const char* const data = bytes.data() + random() % (bytes.size() - size);
    ours = rocksdb::crc32c::Extend(ours, data, size);
    theirs = extend_by_rocksdb(theirs, data, size);
    ASSERT_EQ(ours, theirs) << "with " << size << " bytes, number " << i;
  }
}

}  // namespace
}  // namespace syntropy
