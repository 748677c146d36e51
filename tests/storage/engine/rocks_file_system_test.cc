// RocksDB's diary on a disk that fails.
#include "storage/engine/rocks/rocks_file_system.h"

#include <gtest/gtest.h>
#include <rocksdb/db.h>
#include <rocksdb/env.h>

#include <memory>
#include <string>

#include "storage/engine/rocks/rocks_engine.h"
#include "storage/engine/rocks/rocks_setup.h"
#include "storage/engine/rocks/rocks_versions.h"
#include "tests/support/fault_file_system.h"
#include "tests/support/temp_dir.h"

namespace syntropy {
namespace {

using testing::Fault;
using testing::FaultFileSystem;
using testing::FileKind;
using testing::FileOperation;

class FailingFile : public ::testing::TestWithParam<Fault> {
 protected:
  void SetUp() override {
    options_.dir = dir_ / "store";
    ASSERT_TRUE(open_rocks_engine(options_, nullptr).ok());  // makes a store of ours
    rocksdb::Options rocks = *rocks_setup(options_);
    rocks.env = env_.get();
    ASSERT_TRUE(open_database(rocks, options_.dir, &db_).ok());
  }

  testing::TempDir dir_;
  RocksOptions options_;
  std::shared_ptr<FaultFileSystem> disk_ = std::make_shared<FaultFileSystem>();
  std::shared_ptr<RecoverableFileSystem> files_ =
      std::make_shared<RecoverableFileSystem>(disk_, dir_ / "store");
  std::unique_ptr<rocksdb::Env> env_ = rocksdb::NewCompositeEnv(files_);
  std::unique_ptr<rocksdb::DB> db_;
};

// RocksDB writes to its diary whatever happened to it.
TEST_P(FailingFile, DiaryTakesEverything) {
  disk_->fail(FileOperation::kAppend, FileKind::kOther, GetParam());
  disk_->fail(FileOperation::kCreate, FileKind::kOther, GetParam());
  std::unique_ptr<rocksdb::FSWritableFile> file;
  EXPECT_TRUE(files_->NewWritableFile(dir_ / "store/LOG", {}, &file, nullptr).ok());
  EXPECT_TRUE(file->Append("x", {}, nullptr).ok());
  EXPECT_TRUE(file->Close({}, nullptr).ok());

  std::shared_ptr<rocksdb::Logger> logger;
  ASSERT_TRUE(rocksdb::CreateLoggerFromOptions(options_.dir, db_->GetDBOptions(), &logger).ok());
  for (int i = 0; i < 1000; ++i) rocksdb::Info(logger, "%s", std::string(500, 'x').c_str());
  logger->Flush();
  rocksdb::Info(logger, "after the failure");
  EXPECT_GT(disk_->failures(), 0u);
}

INSTANTIATE_TEST_SUITE_P(, FailingFile,
                         ::testing::Values(Fault::kIoError, Fault::kNoSpace, Fault::kPartialWrite),
                         [](const ::testing::TestParamInfo<Fault>& parameter) {
                           switch (parameter.param) {
                             case Fault::kIoError:
                               return "IoError";
                             case Fault::kNoSpace:
                               return "NoSpace";
                             case Fault::kPartialWrite:
                               return "PartialWrite";
                           }
                           return "";
                         });

}  // namespace
}  // namespace syntropy
