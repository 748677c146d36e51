// A log that several stores share, on real files and RocksDB's tables: what is cut stays cut, and what is synced
// stays, over the end of the process and the loss of power.
#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>
#include <functional>

#include "storage/engine/rocks/rocks_names.h"
#include "storage/engine/rocks/rocks_open.h"
#include "tests/storage/engine/log_copying.h"
#include "tests/support/commit_bytes.h"
#include "tests/support/fault_file_system.h"
#include "tests/support/memory_disk.h"
#include "tests/support/soak.h"
#include "tests/support/temp_dir.h"

namespace syntropy {
namespace {

using testing::commit_and_apply;
using testing::contents_of;
using testing::copy_log;
using testing::FaultFileSystem;
using testing::lineage_of;
using testing::put;
using testing::state_of;

// The member is on files. Its leader is in memory, and keeps all of its log.
class CommitLogFiles : public ::testing::Test {
 protected:
  static constexpr uint64_t kBufferBytes = 64 << 10;

  void SetUp() override {
    ASSERT_TRUE(leader().log()->lead(lineage_of('a')).ok());
    open();
  }

  Engine& leader() { return leader_.engine(); }
  CommitLog& log() { return *member_->log(); }

  RocksOptions options() const {
    RocksOptions options;
    options.dir = dir_ / "store";
    options.write_buffer_bytes = kBufferBytes;
    options.is_member = true;
    options.backlog_bytes = 1 << 30;
    return options;
  }
  void open() {
    member_.reset();
    Result<std::unique_ptr<Engine>> opened = open_rocks_engine_on(options(), nullptr, disk_);
    ASSERT_TRUE(opened.ok()) << opened.status().message();
    member_ = *std::move(opened);
  }
  void lose_power(FaultFileSystem::Tail tail = FaultFileSystem::Tail::kNone) {
    disk_->power_off();
    member_.reset();
    disk_->lose_unsynced(tail, random_);
    open();
  }
  void write_rows(Engine& engine, uint64_t rows) {
    for (uint64_t i = 0; i < rows; ++i) {
      const std::string key = "k" + std::to_string(random_.below(500));
      ASSERT_TRUE(put(engine, key, std::to_string(random_.next()) + testing::repeats(500)).ok());
    }
  }

  SeededRandom random_{1};
  testing::MemoryDisk leader_{
      1, nullptr, {.buffer_bytes = kBufferBytes, .is_member = true, .backlog_bytes = 1 << 30}};
  testing::TempDir dir_;
  std::shared_ptr<FaultFileSystem> disk_ = std::make_shared<FaultFileSystem>();
  std::unique_ptr<Engine> member_;
};

// RocksDB cuts a file to the size that it remembers, when it closes it.
TEST_F(CommitLogFiles, SegmentGoesOnOverEachKindOfRestart) {
  for (int round = 0; round < 6; ++round) {
    write_rows(leader(), 3);
    ASSERT_TRUE(copy_log(leader(), *member_).ok());
    if (round % 3 == 0) {
      ASSERT_TRUE(member_->close().ok());
    }
    ASSERT_NO_FATAL_FAILURE(round % 3 == 1 ? lose_power() : open());
    EXPECT_TRUE(log().position() == leader().log()->position());
  }
  EXPECT_EQ(log().segment_of(state_of(*member_).end), 0U);
  EXPECT_TRUE(commit_and_apply(*member_) == contents_of(leader()));
}

TEST_F(CommitLogFiles, SegmentsThatWereCutOffStayAwayAfterTheLossOfPower) {
  write_rows(leader(), 3);
  ASSERT_TRUE(copy_log(leader(), *member_).ok());
  const LogPosition shared = log().position();
  ASSERT_TRUE(log().lead(lineage_of('b')).ok());
  for (int segment = 0; segment < 3; ++segment) {
    write_rows(*member_, 3);
    ASSERT_TRUE(log().begin_segment().ok() && member_->sync().ok());
  }
  ASSERT_TRUE(log().follow().ok() && log().truncate(shared.offset).ok());
  ASSERT_NO_FATAL_FAILURE(lose_power());
  EXPECT_TRUE(log().position() == shared);
  EXPECT_FALSE(member_->stats().has_damaged_log);

  // Now within a segment, which goes on afterwards.
  write_rows(leader(), 3);
  ASSERT_TRUE(copy_log(leader(), *member_).ok() && log().truncate(shared.offset).ok());
  ASSERT_NO_FATAL_FAILURE(lose_power());
  EXPECT_TRUE(log().position() == shared);
  ASSERT_TRUE(copy_log(leader(), *member_).ok());
  EXPECT_TRUE(commit_and_apply(*member_) == contents_of(leader()));
}

TEST_F(CommitLogFiles, FollowerKeepsWhatItHasSyncedAndCanServeAllOfItsLog) {
  using Tail = FaultFileSystem::Tail;
  for (uint64_t round = 0; round < testing::soak_rounds(6); ++round) {
    disk_->power_off_after(testing::FileKind::kLog, 1 + random_.below(40));
    uint64_t synced = 0;
    do {
      synced = state_of(*member_).synced;
      log().set_committed(synced);
      (void)log().apply(UINT64_MAX);
      write_rows(leader(), 1 + random_.below(20));
      leader().log()->set_committed(UINT64_MAX);
    } while (copy_log(leader(), *member_).ok());
    const Tail tails[] = {Tail::kNone, Tail::kPrefix, Tail::kHoles};
    ASSERT_NO_FATAL_FAILURE(lose_power(tails[round % 3]));
    EXPECT_GE(state_of(*member_).end, synced);
  }
  ASSERT_TRUE(copy_log(leader(), *member_).ok());
  EXPECT_TRUE(commit_and_apply(*member_) == contents_of(leader()));
  EXPECT_GT(state_of(*member_).written_back, 0U);

  testing::MemoryDisk third(2, nullptr, {.is_member = true});
  ASSERT_TRUE(copy_log(*member_, third.engine()).ok());
  EXPECT_TRUE(commit_and_apply(third.engine()) == contents_of(leader()));
}

TEST_F(CommitLogFiles, FollowerWritesItsCommitsAgainAfterItsDiskHasFailed) {
  using testing::FileOperation;
  for (const FileOperation operation :
       {FileOperation::kAppend, FileOperation::kSync, FileOperation::kCreate}) {
    write_rows(leader(), 3);
    ASSERT_TRUE(leader().log()->begin_segment().ok());
    write_rows(leader(), 3);
    disk_->fail(operation, testing::FileKind::kLog, testing::Fault::kPartialWrite);
    ASSERT_FALSE(copy_log(leader(), *member_).ok());
    ASSERT_FALSE(member_->recover().ok());
    disk_->heal();
    ASSERT_TRUE(member_->recover().ok());
    ASSERT_NO_FATAL_FAILURE(lose_power());
    EXPECT_TRUE(log().position() == leader().log()->position());
  }
  EXPECT_TRUE(commit_and_apply(*member_) == contents_of(leader()));
}

// Does something before a segment's copy is made in another folder, once.
class SegmentCopyHook final : public rocksdb::FileSystemWrapper {
 public:
  SegmentCopyHook() : FileSystemWrapper(rocksdb::FileSystem::Default()) {}
  const char* Name() const override { return "SegmentCopyHook"; }
  rocksdb::IOStatus NewWritableFile(const std::string& path, const rocksdb::FileOptions& options,
                                    std::unique_ptr<rocksdb::FSWritableFile>* file,
                                    rocksdb::IODebugContext* dbg) override {
    if (path.contains("copy/changes-") && act) std::exchange(act, {})();
    return target()->NewWritableFile(path, options, file, dbg);
  }

  std::function<void()> act;
};

// The file of the next segment is often made in advance.
TEST_F(CommitLogFiles, CopyOfAStoreOpensThoughASegmentBeganWhileItWasMade) {
  RocksOptions alone;
  alone.dir = dir_ / "alone";
  const auto hook = std::make_shared<SegmentCopyHook>();
  const std::unique_ptr<Engine> engine = *open_rocks_engine_on(alone, nullptr, hook);
  ASSERT_TRUE(put(*engine, "before", "1").ok() && engine->flush().ok());
  uint64_t newest = 0;
  for (const auto& entry : std::filesystem::directory_iterator(alone.dir))
    newest = std::max(newest, segment_file_number(entry.path().filename().string()));
  std::ofstream(alone.dir + "/" + segment_file_name(newest + 1)).close();
  hook->act = [&] {
    EXPECT_TRUE(put(*engine, "during", "1").ok() && engine->sync().ok());
    EXPECT_TRUE(engine->log()->begin_segment().ok());
  };
  alone.dir = dir_ / "copy";
  ASSERT_TRUE(engine->checkpoint(alone.dir).ok());
  EXPECT_EQ(testing::get(*engine, "during"), "1");
  const Result<std::unique_ptr<Engine>> copy = open_rocks_engine_on(alone, nullptr, hook);
  ASSERT_TRUE(copy.ok()) << copy.status().message();
  EXPECT_EQ(testing::get(**copy, "before"), "1");
}

}  // namespace
}  // namespace syntropy
