// Any number of files is read with the descriptors that there are.
#include "storage/engine/descriptor_pool.h"

#include <gtest/gtest.h>
#include <unistd.h>

#include <deque>
#include <filesystem>
#include <fstream>
#include <thread>
#include <vector>

#include "tests/support/temp_dir.h"

namespace syntropy {
namespace {

namespace fs = std::filesystem;

constexpr size_t kFiles = 100;

class DescriptorPoolTest : public ::testing::TestWithParam<size_t> {
 protected:
  void SetUp() override {
    for (size_t i = 0; i < kFiles; ++i) {
      const std::string path = dir_ / std::to_string(i);
      std::ofstream(path) << static_cast<char>(i);
      files_.emplace_back(pool_, path);
    }
  }

  static size_t descriptors() {
    const fs::directory_iterator all("/proc/self/fd");
    return static_cast<size_t>(std::distance(begin(all), end(all)));
  }

  void expect_content(size_t i) {
    const DescriptorPool::Use file = files_[i].use(/*waits=*/true);
    char byte = 0;
    ASSERT_EQ(::pread(file.get(), &byte, 1, 0), 1);
    ASSERT_EQ(byte, static_cast<char>(i));
  }

  testing::TempDir dir_;
  DescriptorPool pool_{GetParam()};
  std::deque<DescriptorPool::File> files_;
};

INSTANTIATE_TEST_SUITE_P(, DescriptorPoolTest, ::testing::Values(0, 1, 8, kFiles));

TEST_P(DescriptorPoolTest, KeepsWithinItsBound) {
  const size_t before = descriptors();
  for (int round = 0; round < 3; ++round) {
    for (size_t i = 0; i < kFiles; ++i) expect_content(i);
  }
  EXPECT_EQ(descriptors() - before, GetParam() == 0 ? kFiles : GetParam());
  files_.clear();
  EXPECT_EQ(descriptors(), before);
}

TEST_P(DescriptorPoolTest, NobodyReadsAnothersFile) {
  std::vector<std::thread> readers;
  for (size_t t = 0; t < 4; ++t) {
    readers.emplace_back([&, t] {
      for (size_t i = 0; i < 5000; ++i) expect_content((i * (2 * t + 1)) % kFiles);
    });
  }
  for (std::thread& reader : readers) reader.join();
}

TEST_P(DescriptorPoolTest, MissingFileIsAnError) {
  DescriptorPool::File missing(pool_, dir_ / "missing");
  EXPECT_LT(missing.use(/*waits=*/true).get(), 0);
  EXPECT_LT(missing.use(/*waits=*/false).get(), 0);
}

}  // namespace
}  // namespace syntropy
