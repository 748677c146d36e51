// A deleted file's name goes at once, and its space soon after.
#include "storage/engine/rocks/deferred_deletion.h"

#include <gtest/gtest.h>

#include <chrono>
#include <filesystem>
#include <fstream>
#include <thread>
#include <vector>

#include "tests/support/temp_dir.h"

namespace syntropy {
namespace {

namespace fs = std::filesystem;

// How many descriptors of this process keep a file of the directory.
size_t kept_files(const std::string& dir) {
  size_t count = 0;
  for (const fs::directory_entry& entry : fs::directory_iterator("/proc/self/fd")) {
    std::error_code closed;
    count += fs::read_symlink(entry.path(), closed).string().starts_with(dir);
  }
  return count;
}

// Notes how many files are kept while one is deleted.
class WatchedDisk final : public rocksdb::FileSystemWrapper {
 public:
  WatchedDisk() : FileSystemWrapper(rocksdb::FileSystem::Default()) {}
  const char* Name() const override { return "WatchedDisk"; }
  rocksdb::IOStatus DeleteFile(const std::string& path, const rocksdb::IOOptions& options,
                               rocksdb::IODebugContext* dbg) override {
    kept.push_back(kept_files(fs::path(path).parent_path()));
    return target()->DeleteFile(path, options, dbg);
  }

  std::vector<size_t> kept;
};

TEST(DeferredDeletion, FreesAFileWithoutAFurtherCall) {
  const testing::TempDir dir;
  DeferredDeletion files(rocksdb::FileSystem::Default(), 3);
  std::ofstream(dir / "file") << "bytes";
  ASSERT_TRUE(files.DeleteFile(dir / "file", {}, nullptr).ok());
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::minutes(1);
  while (kept_files(dir / "") != 0) {
    ASSERT_LT(std::chrono::steady_clock::now(), deadline);
    std::this_thread::yield();
  }
}

TEST(DeferredDeletion, KeepsABoundedNumberOfFilesAndFreesAll) {
  constexpr size_t kMaxFiles = 3;
  const testing::TempDir dir;
  const auto disk = std::make_shared<WatchedDisk>();
  {
    DeferredDeletion files(disk, kMaxFiles);
    for (int i = 0; i < 100; ++i) {
      const std::string path = dir / std::to_string(i);
      std::ofstream(path) << "bytes";
      ASSERT_TRUE(files.DeleteFile(path, {}, nullptr).ok());
      EXPECT_FALSE(fs::exists(path));
      EXPECT_GE(disk->kept.back(), 1U) << "the deletion itself would free the space";
      EXPECT_LE(disk->kept.back(), kMaxFiles + 1);
    }
    EXPECT_TRUE(files.DeleteFile(dir / "missing", {}, nullptr).IsPathNotFound());
  }
  EXPECT_EQ(kept_files(dir / ""), 0U);
}

}  // namespace
}  // namespace syntropy
