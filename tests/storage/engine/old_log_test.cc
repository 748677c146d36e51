// A store that an older version has left with a write-ahead log: a start takes over all of that log.
// The test builds the old bytes by hand.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <xxhash.h>

#include "storage/engine/wal/patch_chain.h"
#include "storage/row/local_records.h"
#include "tests/storage/engine/logged_contents.h"
#include "tests/support/commit_bytes.h"
#include "tests/support/memory_disk.h"

namespace syntropy {
namespace {

using testing::Contents;
using testing::contents_of;
using ::testing::HasSubstr;
using testing::MemoryDisk;
using testing::OldCommit;
using testing::put_new_change;

// An old store, as its process has left it (storage/engine/logged/migrate/old_log.h).
struct OldStore {
  static constexpr uint64_t kFirstSegment = 7;
  static constexpr uint64_t kCheckpointSequence = 100;

  void commit(std::string_view changes, bool is_restart = false) {
    std::string& segment = segments.back();
    segment += OldCommit{changes, ++sequence, durable, is_restart}.bytes_at(
        {kFirstSegment + segments.size() - 1, segment.size()});
  }
  void commit_and_sync(std::string_view changes) {
    commit(changes);
    durable = sequence;
  }

  // Replaces all that the disk has. The disk is not running afterwards.
  void copy_to(MemoryDisk& disk) const {
    disk.kill();
    MemoryEngine::Records records(tables.begin(), tables.end());
    for (const uint64_t field : {kFirstSegment, last_segment, kCheckpointSequence, begun_sequence})
      put_fixed64_le(&records[checkpoint_record_key()], field);
    disk.tables().assign(std::move(records));

    testing::MemorySegments files;
    for (size_t i = 0; i < segments.size(); ++i) {
      const std::unique_ptr<SegmentFile> file = *files.create(kFirstSegment + i);
      ASSERT_TRUE(file->append(segments[i]).ok());
      ASSERT_TRUE(!is_on_disk || file->sync().ok());
    }
    std::string mark;
    put_fixed64_le(&mark, durable);
    put_fixed64_le(&mark, XXH3_64bits(mark.data(), mark.size()));
    files.write_mark(mark, is_on_disk);
    disk.log().assign(files);
  }

  Contents tables = {};
  std::vector<std::string> segments{1};
  uint64_t last_segment = kFirstSegment;
  uint64_t begun_sequence = kCheckpointSequence;
  uint64_t sequence = kCheckpointSequence;
  uint64_t durable = kCheckpointSequence;
  bool is_on_disk = true;  // false: the log is in the page cache alone
};

// The parameter says whether the store starts as a member.
class OldLogTest : public ::testing::TestWithParam<bool> {
 protected:
  // Each kind of change, in two segments. The chain's base is in the tables.
  OldLogTest() {
    const std::string base = testing::repeats(3000);
    begin_chain_run(base, &chain_);
    add_to_chain_run(testing::overwriting_patch(10, "chained"), &chain_);
    old_.tables = {{"kept", "1"}, {"erased", "1"}, {"long", base}};
    old_.commit_and_sync(put_new_change("patched", "0123456789") + put_new_change("passing", "1"));
    old_.commit_and_sync(testing::patch_change(0, 2, "XY") + testing::erase_change(1));
    old_.commit_and_sync(testing::erase_new_change("erased") +
                         testing::chain_new_change("long", chain_));
    old_.segments.emplace_back();
    old_.commit_and_sync(put_new_change("replaced", "1"));
    old_.commit_and_sync(testing::put_change(0, "2"));
    whole_ = {{"kept", "1"},
              {"long", std::string(base).replace(10, 7, "chained")},
              {"patched", "01XY456789"},
              {"replaced", "2"}};
  }

  Contents open() {
    const Status opened = disk_.open();
    EXPECT_TRUE(opened.ok()) << opened.message();
    return contents_of(disk_.engine());
  }
  Contents open_old() {
    old_.copy_to(disk_);
    return open();
  }
  std::string refusal() {
    old_.copy_to(disk_);
    const Status opened = disk_.open();
    EXPECT_TRUE(opened.is(StatusCode::kCorruption));
    for (size_t i = 0; i < old_.segments.size(); ++i)
      EXPECT_EQ(disk_.log().bytes(OldStore::kFirstSegment + i), old_.segments[i]);
    return std::string(opened.message());
  }
  // The start is ended before each of its changes of the disk in turn, and `check` looks at the next start.
  void end_each_start_early(const std::function<void()>& check) {
    constexpr uint64_t kEndsAtEachChange = 8;  // what the end leaves is random
    for (uint64_t round = 0; !HasFailure(); ++round) {
      SCOPED_TRACE("after " + std::to_string(round / kEndsAtEachChange) + " changes");
      old_.copy_to(disk_);
      disk_.plan_end_after(round / kEndsAtEachChange);
      ASSERT_TRUE(disk_.open().ok());
      const bool is_early = disk_.has_passed_end();
      round % 2 == 0 || !old_.is_on_disk ? disk_.kill() : disk_.lose_power();
      check();
      if (!is_early) return;
    }
  }

  std::string chain_;
  OldStore old_;
  Contents whole_;
  MemoryDisk disk_{1, nullptr, {.buffer_bytes = 8192, .is_member = GetParam()}};
};

TEST_P(OldLogTest, StartTakesOverEachKindOfChangeAndLeavesNoOldFile) {
  EXPECT_EQ(open_old(), whole_);
  EXPECT_FALSE(disk_.engine().stats().has_damaged_log);
  EXPECT_FALSE(disk_.engine().stats().dropped_tail);
  const std::vector<uint64_t> files = *disk_.log().list();
  for (const uint64_t file : files) EXPECT_FALSE(disk_.log().bytes(file).starts_with('L')) << file;

  if (GetParam()) {
    ASSERT_TRUE(disk_.engine().log()->lead(testing::lineage_of('a')).ok());
  }
  ASSERT_TRUE(testing::put(disk_.engine(), "new", whole_["new"] = "1").ok());
  ASSERT_TRUE(disk_.engine().sync().ok());
  disk_.lose_all_unsynced();
  EXPECT_EQ(contents_of(disk_.engine()), whole_);
}

TEST_P(OldLogTest, ReaderSeesTheOldLogAndChangesNothing) {
  old_.copy_to(disk_);
  const MemoryEngine::Records tables = disk_.tables().records();
  disk_.lose_all_unsynced();  // opens it read-only
  EXPECT_EQ(contents_of(disk_.engine()), whole_);
  EXPECT_EQ(disk_.tables().records(), tables);
  EXPECT_EQ(disk_.log().bytes(OldStore::kFirstSegment), old_.segments.front());
}

TEST_P(OldLogTest, EndOfTheProcessAtAnyMomentOfTheStartLosesNothing) {
  disk_.log().let_removed_files_return();
  for (int i = 0; i < 20; ++i) {  // so that the write-back has many steps
    const std::string key = "filler" + std::to_string(i);
    old_.commit_and_sync(put_new_change(key, whole_[key] = testing::repeats(200)));
  }
  end_each_start_early([&] {
    EXPECT_EQ(open(), whole_);
    EXPECT_EQ(testing::get(disk_.engine(), damaged_logs_record_key()), std::nullopt);
  });
}

// The tables must get no part of a log that the loss of power can still take away.
TEST_P(OldLogTest, LogInThePageCacheIsSyncedBeforeTheTablesGetIt) {
  OldStore unsynced{.is_on_disk = false};
  Contents written;
  std::string changes;
  for (int i = 0; i < 20; ++i) {
    const std::string key = std::to_string(i);
    changes += put_new_change(key, written[key] = testing::repeats(200));
  }
  unsynced.commit(changes);
  old_ = unsynced;
  end_each_start_early([&] {
    disk_.lose_all_unsynced();
    const Contents found = open();
    EXPECT_TRUE(found.empty() || found == written) << found.size() << " keys of one commit";
  });
}

TEST_P(OldLogTest, FailedStartCanBeRepeated) {
  const Status error = Status::io_error("the disk fails");
  for (int fault = 0; fault < 3; ++fault) {
    old_.copy_to(disk_);
    disk_.log().set_full(fault == 0);
    disk_.tables().before_each_change([&, changes = 0]() mutable {
      if (fault == 1 && ++changes == 2) disk_.tables().fail_next_write(error);
      if (fault == 2) disk_.tables().fail_next_sync(error);
    });
    (void)disk_.open();
    EXPECT_EQ(contents_of(disk_.engine()), whole_) << fault;
    disk_.tables().before_each_change({});
    disk_.log().set_full(false);
    disk_.lose_all_unsynced();
    EXPECT_EQ(open(), whole_) << fault;
  }
}

TEST_P(OldLogTest, RestartCommitStandsInForTheCommitsThatWereNotSynced) {
  old_.commit(put_new_change("first", "1"));
  old_.commit(put_new_change("second", "1"));
  old_.segments.back().resize(old_.segments.back().size() - 3);
  old_.segments.emplace_back();
  old_.commit(put_new_change("first", "1") + put_new_change("second", "1"), /*is_restart=*/true);
  old_.durable = old_.sequence;
  old_.commit_and_sync(testing::put_change(1, "2"));
  whole_.insert({{"first", "1"}, {"second", "2"}});
  EXPECT_EQ(open_old(), whole_);
  EXPECT_FALSE(disk_.engine().stats().has_damaged_log);
}

// The restart's chain begins at the tables' value, and not where the chain before it was cut off.
TEST_P(OldLogTest, RestartCommitCompletesAChainThatWasCutShort) {
  std::string chain = chain_;
  add_to_chain_run(testing::overwriting_patch(20, "repeated"), &chain);
  ++old_.sequence;  // of the commit that the disk refused
  old_.segments.emplace_back();
  old_.commit(testing::chain_new_change("long", chain), /*is_restart=*/true);
  whole_["long"].replace(20, 8, "repeated");
  end_each_start_early([&] { EXPECT_EQ(open(), whole_); });
}

TEST_P(OldLogTest, TornTailIsDroppedAndIsNoDamage) {
  old_.commit(put_new_change("torn", "1"));
  old_.segments.back().pop_back();
  EXPECT_EQ(open_old(), whole_);
  EXPECT_TRUE(disk_.engine().stats().dropped_tail);
  EXPECT_FALSE(disk_.engine().stats().has_damaged_log);
}

// A member that has lost synced commits must not vote. It knows from the count.
TEST_P(OldLogTest, LostLastCommitIsCountedWheneverTheStartEnds) {
  const size_t bytes = old_.segments.back().size();
  old_.commit_and_sync(put_new_change("lost", "1"));
  old_.segments.back().resize(bytes);
  EXPECT_EQ(open_old(), whole_);
  EXPECT_TRUE(disk_.engine().stats().has_damaged_log);
  end_each_start_early([&] {
    EXPECT_EQ(open(), whole_);
    EXPECT_NE(testing::get(disk_.engine(), damaged_logs_record_key()), std::nullopt);
  });
}

TEST_P(OldLogTest, DamageIsNamedAndCanBeGivenUp) {
  old_.segments.back()[OldCommit::kHeaderBytes] ^= 1;
  EXPECT_THAT(refusal(), HasSubstr(disk_.log().path(OldStore::kFirstSegment + 1) + " is damaged"));

  disk_.options().on_damage = LogDamagePolicy::kKeepPrefix;
  whole_.erase("replaced");
  EXPECT_EQ(open_old(), whole_);
  EXPECT_EQ(testing::get(disk_.engine(), damaged_logs_record_key()), encode_u64(1));
  disk_.options().on_damage = LogDamagePolicy::kRefuse;
  disk_.lose_all_unsynced();
  EXPECT_EQ(open(), whole_);
}

TEST_P(OldLogTest, MissingSegmentIsNamed) {
  old_.last_segment = OldStore::kFirstSegment + 2;
  EXPECT_THAT(refusal(), HasSubstr(disk_.log().path(old_.last_segment) + " is missing"));
}

TEST_P(OldLogTest, WriteBackThatWasUnderWayIsCompleted) {
  old_.begun_sequence = OldStore::kCheckpointSequence + 3;
  old_.tables.erase("erased");
  old_.tables["long"] = whole_["long"];
  EXPECT_EQ(open_old(), whole_);
}

TEST_P(OldLogTest, SalvageKeepsTheSegmentsBehindTheDamage) {
  old_.begun_sequence = OldStore::kCheckpointSequence + 3;
  old_.segments.front()[OldCommit::kHeaderBytes] ^= 1;
  disk_.options().on_damage = LogDamagePolicy::kKeepPrefix;
  EXPECT_THAT(refusal(), HasSubstr("syntropy salvage"));

  disk_.options().on_damage = LogDamagePolicy::kKeepAll;
  Contents salvaged = old_.tables;
  salvaged["replaced"] = "2";
  EXPECT_EQ(open_old(), salvaged);
}

// A clean stop erased the checkpoint. Files that it failed to remove mean nothing.
TEST_P(OldLogTest, FilesBesideTablesWithoutACheckpointAreIgnored) {
  old_.copy_to(disk_);
  disk_.tables().assign({whole_.begin(), whole_.end()});
  ASSERT_TRUE(testing::erase(disk_.tables(), "patched").ok() && disk_.tables().sync().ok());
  whole_.erase("patched");
  for (int start = 0; start < 2; ++start) {
    EXPECT_EQ(open(), whole_);
    EXPECT_FALSE(disk_.engine().stats().has_damaged_log);
    disk_.lose_all_unsynced();
  }
}

INSTANTIATE_TEST_SUITE_P(, OldLogTest, ::testing::Bool(),
                         [](const ::testing::TestParamInfo<bool>& parameter) {
                           return parameter.param ? "Member" : "Alone";
                         });

}  // namespace
}  // namespace syntropy
