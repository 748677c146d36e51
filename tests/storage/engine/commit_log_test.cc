// The hard cases of a log that several stores share, one at a time, on disks in memory.
#include "storage/engine/commit_log.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <atomic>
#include <thread>

#include "storage/engine/wal/commit_cursor.h"
#include "storage/engine/wal/patch_chain.h"
#include "tests/storage/engine/log_copying.h"
#include "tests/support/commit_bytes.h"
#include "tests/support/memory_disk.h"

namespace syntropy {
namespace {

using testing::commit_and_apply;
using testing::commit_bytes;
using testing::Contents;
using testing::contents_of;
using testing::copy_log;
using ::testing::HasSubstr;
using testing::lineage_of;
using testing::MemoryDisk;
using testing::put;
using testing::put_new_change;
using testing::read_log;
using testing::repeats;
using testing::state_of;

Status disk_error() { return Status::io_error("the disk fails"); }

// A leader in the lineage 'a', and an empty follower.
class CommitLogTest : public ::testing::Test {
 protected:
  static constexpr uint64_t kBufferBytes = 16 << 10;

  CommitLogTest() { EXPECT_TRUE(leader().log()->lead(lineage_of('a')).ok()); }

  Engine& leader() { return leader_disk_.engine(); }
  Engine& follower() { return follower_disk_.engine(); }

  static void restart(MemoryDisk& disk) {
    disk.lose_all_unsynced();
    const Status opened = disk.open();
    ASSERT_TRUE(opened.ok()) << opened.message();
    EXPECT_FALSE(disk.engine().stats().has_damaged_log);
  }

  // Returns where the segment ends.
  static uint64_t write_segment(Engine& engine, const std::string& key) {
    EXPECT_TRUE(put(engine, key, repeats(1000)).ok());
    const Result<LogPoint> next = engine.log()->begin_segment();
    EXPECT_TRUE(next.ok() && engine.sync().ok());
    return next.ok() ? next->offset : 0;
  }

  static void commit_and_flush(Engine& engine) {
    engine.log()->set_committed(UINT64_MAX);
    ASSERT_TRUE(engine.flush().ok());
  }

  MemoryDisk leader_disk_{
      1, nullptr, {.buffer_bytes = kBufferBytes, .is_member = true, .max_waiting_bytes = 0}};
  MemoryDisk follower_disk_{2, nullptr, {.buffer_bytes = kBufferBytes, .is_member = true}};
};

// --- nothing uncommitted reaches the tables ----------------------------------------------------------

TEST_F(CommitLogTest, TailOfManySegmentsStaysOutOfTheTablesAndCanBeCutAfterARestart) {
  const uint64_t committed = write_segment(leader(), "committed");
  commit_and_flush(leader());
  const uint64_t cut = state_of(leader()).end;
  for (int i = 0; i < 20; ++i) write_segment(leader(), std::to_string(i));
  ASSERT_TRUE(leader().flush().ok() && leader().close().ok());
  restart(leader_disk_);
  const Contents kept = {{"committed", repeats(1000)}};
  EXPECT_EQ(contents_of(leader()), kept);

  ASSERT_TRUE(leader().log()->apply_uncommitted().ok() && leader().flush().ok());
  const std::unique_ptr<EngineSnapshot> before_the_cut = leader().snapshot();
  EXPECT_EQ(contents_of(leader_disk_.tables()), kept);
  EXPECT_EQ(state_of(leader()).min_truncation, committed);
  ASSERT_TRUE(leader().log()->truncate(cut).ok());
  EXPECT_EQ(contents_of(leader()), kept);
  EXPECT_EQ(contents_of(leader(), before_the_cut.get()).size(), 21U);
}

TEST_F(CommitLogTest, FollowerAppliesOnlyWhatIsCommittedAndSynced) {
  ASSERT_TRUE(put(leader(), "first", "1").ok());
  const uint64_t first = state_of(leader()).end;
  leader().log()->set_committed(first);
  ASSERT_TRUE(put(leader(), "second", "2").ok());
  ASSERT_TRUE(follower().log()->append(read_log(leader(), 0, state_of(leader()).end)).ok());
  EXPECT_EQ(state_of(follower()).committed, first) << "the second commit says so";
  ASSERT_TRUE(follower().log()->apply(UINT64_MAX).ok());
  EXPECT_EQ(contents_of(follower()), Contents());
  ASSERT_TRUE(follower().sync().ok() && follower().log()->apply(UINT64_MAX).ok());
  EXPECT_EQ(contents_of(follower()), (Contents{{"first", "1"}}));
}

// The follower leads for a moment, and then the first leader's longer log wins. Its patch needs the segment.
TEST_F(CommitLogTest, SegmentCanGoOnUntilTheCommitBehindItIsCommitted) {
  ASSERT_TRUE(put(leader(), "key", repeats(1000)).ok());
  const uint64_t shared = state_of(leader()).end;
  ASSERT_TRUE(copy_log(leader(), follower()).ok());
  ASSERT_TRUE(put(leader(), "key", repeats(1000) + "patched").ok());

  ASSERT_TRUE(follower().log()->lead(lineage_of('b')).ok());
  follower().log()->set_committed(shared);
  ASSERT_TRUE(put(follower(), "key", "of the lineage b").ok() && follower().flush().ok());
  EXPECT_EQ(contents_of(follower_disk_.tables()), Contents());

  ASSERT_TRUE(follower().log()->follow().ok() && follower().log()->truncate(shared).ok());
  ASSERT_TRUE(copy_log(leader(), follower()).ok());
  EXPECT_EQ(commit_and_apply(follower()), contents_of(leader()));
  EXPECT_TRUE(follower().log()->position() == leader().log()->position());
}

// Only an operator's recovery cuts off what was committed.
TEST_F(CommitLogTest, SegmentOfWhichTheTablesMayHaveAPartIsNeitherCutNorContinued) {
  for (int i = 0; i < 4; ++i) ASSERT_TRUE(put(leader(), std::to_string(i), repeats(1000)).ok());
  const uint64_t within = state_of(leader()).end;
  const uint64_t end = write_segment(leader(), "last");
  leader().log()->set_committed(UINT64_MAX);
  leader_disk_.tables().fail_next_store(disk_error());
  ASSERT_FALSE(leader().flush().ok());
  ASSERT_TRUE(leader_disk_.tables().recover().ok());  // makes the first step durable
  restart(leader_disk_);
  ASSERT_EQ(state_of(leader()).written_back, 0U);
  EXPECT_EQ(contents_of(leader()).size(), 5U);

  EXPECT_TRUE(leader().log()->truncate(within).is(StatusCode::kInvalidArgument));
  ASSERT_TRUE(leader().log()->truncate(end).ok());
  const std::string next = commit_bytes({.offset = end}, testing::erase_change(0));
  EXPECT_TRUE(leader().log()->append(next).is(StatusCode::kInvalidArgument));
  restart(leader_disk_);
  EXPECT_TRUE(leader().log()->append(next).is(StatusCode::kInvalidArgument));
  EXPECT_TRUE(leader().log()->append(testing::first_commit_bytes(lineage_of('b'), end)).ok());
}

TEST_F(CommitLogTest, CutTakesBackCommittedCommitsThatTheReplayHasReadAhead) {
  const uint64_t cut = state_of(leader()).end;
  ASSERT_TRUE(put(leader(), "key", "cut off").ok() && copy_log(leader(), follower()).ok());
  follower().log()->set_committed(UINT64_MAX);
  ASSERT_TRUE(follower().log()->apply(1).ok());
  ASSERT_EQ(state_of(follower()).applied, cut);
  ASSERT_TRUE(follower().log()->truncate(cut).ok());
  const std::string other = commit_bytes({.offset = cut}, put_new_change("key", "another"));
  ASSERT_TRUE(follower().log()->append(other).ok() && follower().sync().ok());
  EXPECT_EQ(state_of(follower()).committed, cut);
  EXPECT_EQ(commit_and_apply(follower()), (Contents{{"key", "another"}}));
}

TEST_F(CommitLogTest, LeaderRefusesWritesWhileTooMuchWaitsAndTakesThemAgainAfterACommit) {
  Status written;
  bool was_behind = false;
  for (int i = 0; i < 200 && written.ok(); ++i) {
    was_behind = leader().is_behind();
    written = put(leader(), std::to_string(i), repeats(1000));
  }
  EXPECT_TRUE(written.is(StatusCode::kUnavailable) && was_behind && leader().health().ok());
  EXPECT_LT(leader_disk_.dirty_bytes(), 4 * kBufferBytes);
  leader().log()->set_committed(UINT64_MAX);
  EXPECT_TRUE(put(leader(), "later", "1").ok());
}

TEST_F(CommitLogTest, StartShowsWhatWasKnownToBeCommitted) {
  ASSERT_TRUE(put(leader(), "key", "1").ok() && copy_log(leader(), follower()).ok());
  restart(follower_disk_);
  EXPECT_EQ(contents_of(follower()), Contents());
  follower().log()->set_committed(UINT64_MAX);
  ASSERT_TRUE(follower().log()->sync_committed().ok());
  restart(follower_disk_);
  EXPECT_EQ(contents_of(follower()), (Contents{{"key", "1"}}));
}

// --- refusals ----------------------------------------------------------------------------------------

TEST_F(CommitLogTest, EachBadCommitIsRefusedWithItsReasonTogetherWithTheSoundOneBeforeIt) {
  ASSERT_TRUE(put(leader(), "value", "0123456789").ok() && testing::erase(leader(), "erased").ok());
  ASSERT_TRUE(copy_log(leader(), follower()).ok());
  const uint64_t end = state_of(follower()).end;
  const std::string sound = commit_bytes({.offset = end}, put_new_change("sound", "1"));
  const uint64_t at = end + sound.size();
  const auto next = [at](const std::string& changes) {
    return commit_bytes({.offset = at}, changes);
  };
  const std::string lineage = testing::lineage_attachment(lineage_of('b'));
  std::string chain;
  begin_chain_run("base", &chain);

  const std::pair<std::string, const char*> damaged[] = {
      {next(put_new_change("value", "1")), "named before"},
      {next(put_new_change("sound", "1")), "named before"},
      {next(put_new_change(checkpoint_record_key(), "1")), "belongs to one store"},
      {next(testing::put_change(3, "1")), "has not named"},
      {next(testing::patch_change(1, 0, "x")), "is erased"},
      {next(testing::patch_change(0, 10, "x")), "doesn't fit"},
      {next(testing::chain_new_change("long", "no chain")), "patch chain"},
      {next(testing::chain_new_change("long", chain) + testing::patch_change(3, 0, "x")),
       "patch chain"},
      {next(put_new_change("key", "value").substr(0, 6)), "ill-formed changes"},
      {next({}).substr(0, CommitHeader::kBytes - 1), "cut off"},
      {next(put_new_change("key", "1")).replace(CommitHeader::kBytes + 1, 1, "K"), "damaged"},
      {commit_bytes({.offset = at, .committed = at + 1}, {}), "damaged"},
      {commit_bytes({.offset = at}, {}, "\1\5shrt"), "damaged"},
      {commit_bytes({.kind = CommitKind::kFirst, .offset = at}, {}), "damaged"},
      {commit_bytes({.kind = CommitKind::kFirst, .offset = at}, put_new_change("k", "1"), lineage),
       "damaged"}};
  const std::pair<std::string, const char*> misplaced[] = {
      {sound, "does not continue"},
      {commit_bytes({.offset = at + 1}, {}), "does not continue"},
      {commit_bytes({.kind = CommitKind::kRestart, .offset = at}, {}, lineage), "restarts"}};
  const uint64_t appended_bytes = follower_disk_.log().appended_bytes();
  const auto expect_refusals = [&](const auto& cases, StatusCode code) {
    for (const auto& [bad, reason] : cases) {
      const Status refusal = follower().log()->append(sound + bad);
      EXPECT_TRUE(refusal.is(code)) << reason;
      EXPECT_THAT(std::string(refusal.message()), HasSubstr(reason));
    }
  };
  expect_refusals(damaged, StatusCode::kCorruption);
  expect_refusals(misplaced, StatusCode::kInvalidArgument);
  EXPECT_EQ(follower_disk_.log().appended_bytes(), appended_bytes);

  ASSERT_TRUE(follower().log()->append(sound + next(testing::patch_change(0, 9, "x"))).ok());
  ASSERT_TRUE(follower().sync().ok());
  EXPECT_EQ(commit_and_apply(follower()), (Contents{{"sound", "1"}, {"value", "012345678x"}}));
}

TEST_F(CommitLogTest, LeaderWritesNothingThatItsFollowersWouldRefuse) {
  const uint64_t end = state_of(leader()).end;
  EXPECT_TRUE(put(leader(), damaged_logs_record_key(), "1").is(StatusCode::kInvalidArgument));
  EXPECT_EQ(state_of(leader()).end, end);
}

// --- the log stays on disk -----------------------------------------------------------------------------

TEST_F(CommitLogTest, BacklogSurvivesARestartAndServesAFollowerThatReturns) {
  leader().log()->set_backlog_bytes(leader_disk_.options().backlog_bytes = 1 << 20);
  for (int i = 0; i < 10; ++i) write_segment(leader(), std::to_string(i));
  commit_and_flush(leader());
  ASSERT_GT(state_of(leader()).written_back, 10'000U);
  restart(leader_disk_);
  EXPECT_TRUE(leader().log()->read(0, 1, ReadTier::kMemory).status().is(StatusCode::kIncomplete));
  ASSERT_TRUE(copy_log(leader(), follower()).ok());
  EXPECT_EQ(commit_and_apply(follower()), commit_and_apply(leader()));
}

TEST_F(CommitLogTest, BacklogIsBounded) {
  constexpr uint64_t kBacklogBytes = 5000;
  leader().log()->set_backlog_bytes(kBacklogBytes);
  for (int i = 0; i < 20; ++i) write_segment(leader(), "key");
  commit_and_flush(leader());
  const LogState state = state_of(leader());
  EXPECT_GE(state.end - state.begin, kBacklogBytes);
  EXPECT_LT(state.end - state.begin, kBacklogBytes + 1200);
  EXPECT_LE(leader_disk_.log().list()->size(), 6U);
  EXPECT_TRUE(
      leader().log()->read(state.begin - 1, 1, ReadTier::kDisk).status().is(StatusCode::kNotFound));
  EXPECT_EQ(leader().log()->segment_of(state.begin - 1), std::nullopt);
}

TEST_F(CommitLogTest, HoldKeepsItsSegmentUntilItMovesOrTooMuchFollows) {
  const std::unique_ptr<LogHold> hold = leader().log()->hold(10, 10'000);
  const uint64_t second = write_segment(leader(), "key");
  const auto write_and_begin = [&](int segments) {
    for (int i = 0; i < segments; ++i) write_segment(leader(), "key");
    commit_and_flush(leader());
    return state_of(leader()).begin;
  };
  EXPECT_EQ(write_and_begin(3), 0U);
  hold->move_to(second + 10);
  EXPECT_EQ(write_and_begin(1), second);
  EXPECT_GT(write_and_begin(10), second);
}

TEST_F(CommitLogTest, LineagesThatAreNotCommittedDoNotPushOutTheOneThatIs) {
  ASSERT_TRUE(put(leader(), "key", "1").ok());
  const LogPosition committed = leader().log()->position();
  for (size_t i = 0; i < 2 * kMaxLineages; ++i)
    ASSERT_TRUE(leader().log()->lead(lineage_of(static_cast<char>('b' + i))).ok());
  EXPECT_EQ(leader().log()->position().history.size(), kMaxLineages);
  restart(leader_disk_);
  ASSERT_TRUE(leader().log()->truncate(committed.offset).ok());
  EXPECT_TRUE(leader().log()->position() == committed);
}

// --- disks that fail ---------------------------------------------------------------------------------

TEST_F(CommitLogTest, LeaderKeepsTheBytesThatItHasSentOverAFailedSync) {
  ASSERT_TRUE(put(leader(), "key", "sent").ok() && copy_log(leader(), follower()).ok());
  leader_disk_.log().fail_next_sync(disk_error());
  ASSERT_FALSE(leader().sync().ok());
  ASSERT_TRUE(leader().recover().ok());
  restart(leader_disk_);
  EXPECT_TRUE(leader().log()->position() == follower().log()->position());
  EXPECT_EQ(commit_and_apply(leader()), (Contents{{"key", "sent"}}));
}

TEST_F(CommitLogTest, CutThatFailsIsNotReportedAsDoneBeforeARecovery) {
  const uint64_t cut = state_of(leader()).end;
  ASSERT_TRUE(put(leader(), "key", "1").ok() && copy_log(leader(), follower()).ok());
  follower_disk_.log().fail_next_reopen(disk_error());
  EXPECT_FALSE(follower().log()->truncate(cut).ok());
  EXPECT_FALSE(follower().log()->truncate(cut).ok());
  ASSERT_TRUE(follower().recover().ok());
  follower_disk_.lose_power();
  EXPECT_EQ(state_of(follower()).end, cut);
}

TEST_F(CommitLogTest, CutThatIsInterruptedLeavesAPrefixAndNoDamage) {
  const uint64_t cut = state_of(leader()).end;
  for (int i = 0; i < 3; ++i) write_segment(leader(), std::to_string(i));
  bool is_interrupted = true;
  for (uint64_t changes = 0; is_interrupted; ++changes) {
    ASSERT_TRUE(copy_log(leader(), follower()).ok() && follower().log()->sync_committed().ok());
    follower_disk_.plan_end_after(changes);
    ASSERT_TRUE(follower().log()->truncate(cut).ok());
    is_interrupted = follower_disk_.has_passed_end();
    follower_disk_.kill();
    restart(follower_disk_);
    EXPECT_GE(state_of(follower()).end, cut);
  }
  EXPECT_EQ(state_of(follower()).end, cut);
}

// A start finds commits that are only in the page cache. Its mark must not name them before it has synced them.
TEST_F(CommitLogTest, LossOfPowerDuringAStartIsNoDamage) {
  bool is_interrupted = true;
  for (uint64_t changes = 0; is_interrupted; ++changes) {
    ASSERT_TRUE(put(leader(), "key", "1").ok());
    ASSERT_TRUE(follower()
                    .log()
                    ->append(read_log(leader(), state_of(follower()).end, state_of(leader()).end))
                    .ok());
    follower_disk_.kill();
    follower_disk_.plan_end_after(changes);
    ASSERT_TRUE(follower_disk_.open().ok());
    is_interrupted = follower_disk_.has_passed_end();
    follower_disk_.kill();
    follower_disk_.log().write_mark(follower_disk_.log().read_mark(), /*is_durable=*/true);
    restart(follower_disk_);
  }
}

// --- snapshots ---------------------------------------------------------------------------------------

TEST_F(CommitLogTest, InstallingMemberKeepsItsPositionAndThenGoesOnAtALowerOffset) {
  const uint64_t offset = write_segment(leader(), "key");
  follower().log()->set_backlog_bytes(follower_disk_.options().backlog_bytes = 1 << 20);
  ASSERT_TRUE(follower().log()->lead(lineage_of('b')).ok());
  for (int i = 0; i < 3; ++i) write_segment(follower(), "other");
  commit_and_flush(follower());
  const LogPosition had = follower().log()->position();
  ASSERT_TRUE(follower().log()->sync_committed().ok() && follower().log()->follow().ok());
  ASSERT_TRUE(follower().log()->begin_install().ok());
  restart(follower_disk_);
  EXPECT_TRUE(state_of(follower()).is_installing && follower().log()->position() == had);

  const std::string value = repeats(1000);
  const TableRecord records[] = {{"key", value}, {"other", std::nullopt}};
  ASSERT_TRUE(follower().log()->write_to_tables(records).ok());
  ASSERT_TRUE(follower().log()->finish_install(leader().log()->position().history, offset).ok());
  restart(follower_disk_);
  EXPECT_EQ(state_of(follower()).begin, offset) << "the former log is not the past of this one";
  ASSERT_TRUE(put(leader(), "later", "1").ok() && copy_log(leader(), follower()).ok());
  EXPECT_EQ(commit_and_apply(follower()), contents_of(leader()));
}

TEST_F(CommitLogTest, MemberThatLeadsInTheMiddleOfASnapshotSharesNoLineage) {
  ASSERT_TRUE(put(leader(), "key", "1").ok() && copy_log(leader(), follower()).ok());
  ASSERT_TRUE(follower().log()->begin_install().ok());
  ASSERT_TRUE(follower().log()->lead(lineage_of('b')).ok() && follower().sync().ok());
  restart(follower_disk_);
  EXPECT_FALSE(state_of(follower()).is_installing);
  EXPECT_EQ(follower().log()->position().common_offset(leader().log()->position()), std::nullopt);
}

TEST_F(CommitLogTest, RecordsForTheTablesLeaveDirtyKeysAndOlderSnapshotsAlone) {
  ASSERT_TRUE(put(leader(), "dirty", "logged").ok());
  const std::unique_ptr<EngineSnapshot> before = leader().snapshot();
  const std::string checkpoint = checkpoint_record_key();
  const TableRecord refused[] = {{"refused", "1"}, {checkpoint, "1"}};
  EXPECT_TRUE(leader().log()->write_to_tables(refused).is(StatusCode::kInvalidArgument));
  const TableRecord records[] = {{"dirty", "mended"}, {"lost", "mended"}};
  ASSERT_TRUE(leader().log()->write_to_tables(records).ok() && leader().flush().ok());
  EXPECT_EQ(contents_of(leader()), (Contents{{"dirty", "logged"}, {"lost", "mended"}}));
  EXPECT_EQ(contents_of(leader(), before.get()), (Contents{{"dirty", "logged"}}));
  std::string value;
  EXPECT_TRUE(leader_disk_.tables().get_durable("lost", &value).ok());
}

TEST_F(CommitLogTest, SegmentsFitTheSmallestMember) {
  const auto bytes_of_a_segment = [&] {
    commit_and_flush(leader());
    commit_and_flush(leader());
    const uint64_t begin = leader().log()->begin_segment()->offset;
    for (int i = 0; leader().log()->segment_of(state_of(leader()).end) == begin; ++i)
      EXPECT_TRUE(put(leader(), std::to_string(i), repeats(200)).ok());
    return state_of(leader()).end - begin;
  };
  const uint64_t unlimited = bytes_of_a_segment();
  leader().log()->limit_segments(kBufferBytes / 2);
  EXPECT_LT(bytes_of_a_segment(), unlimited * 2 / 3);
  leader().log()->limit_segments(4 * kBufferBytes);
  EXPECT_LT(bytes_of_a_segment(), unlimited * 3 / 2);
}

// --- threads -----------------------------------------------------------------------------------------

// A writer, a sender that is also the follower's receiver, a syncer, a reader of the follower, and both write-backs.
TEST_F(CommitLogTest, ReadersOfAFollowerSeeWholeCommitsInOrderWhileAllThreadsWork) {
  constexpr int kWrites = 3000;
  for (MemoryDisk* const disk : {&leader_disk_, &follower_disk_}) {
    disk->options() = {.buffer_bytes = 64 << 10, .is_member = true, .backlog_bytes = UINT64_MAX};
    restart(*disk);
  }
  ASSERT_TRUE(leader().log()->lead(lineage_of('b')).ok());
  const std::jthread writer([&] {
    for (int i = 1; i <= kWrites; ++i) {
      const std::unique_ptr<EngineBatch> batch = leader().new_batch();
      for (const char* twin : {"twin a", "twin b"})
        batch->put(twin, std::to_string(i) + repeats(300));
      batch->put("k" + std::to_string(i), repeats(300));
      EXPECT_TRUE(leader().write(*batch).ok());
    }
  });
  const std::jthread syncer([&](const std::stop_token& stop) {
    while (!stop.stop_requested()) {
      EXPECT_TRUE(leader().sync().ok() && follower().sync().ok());
      std::this_thread::yield();
    }
  });
  std::atomic<int> seen = 0;
  const std::jthread reader([&](const std::stop_token& stop) {
    while (!stop.stop_requested()) {
      const testing::Pairs twins = testing::scan(follower(), "twin", "twio");
      std::this_thread::yield();
      if (twins.empty()) continue;
      EXPECT_TRUE(twins.size() == 2 && twins[0].second == twins[1].second);
      const int number = std::stoi(twins[0].second);
      EXPECT_LE(seen.exchange(number), number);
    }
  });
  while (seen != kWrites && !HasFailure()) {
    EXPECT_TRUE(copy_log(leader(), follower()).ok());
    const uint64_t committed = std::min(state_of(leader()).synced, state_of(follower()).synced);
    leader().log()->set_committed(committed);
    follower().log()->set_committed(committed);
    EXPECT_TRUE(follower().log()->apply(20'000).ok());
    std::this_thread::yield();
  }
  EXPECT_TRUE(contents_of(follower()) == contents_of(leader()));
  EXPECT_GT(follower_disk_.figure("write_backs"), 5U);
}

// --- a store that is alone -----------------------------------------------------------------------------

// Notes the keys of the commits, and a mark for each restart of the log.
struct KeyListener final : LogListener {
  void applied(const AppliedCommit& commit) override {
    if (commit.is_restart) seen += "restart:";
    for (const CommitChange& change : commit.changes) seen.append(change.key);
  }
  std::string seen;
};

class LoneLogTest : public ::testing::Test {
 protected:
  Engine& engine() { return disk_.engine(); }
  CommitLog& log() { return *engine().log(); }

  MemoryDisk disk_{1, nullptr, {.buffer_bytes = 16 << 10, .backlog_bytes = 1 << 20}};
};

TEST_F(LoneLogTest, EachStartBeginsALineageAndKeepsTheBacklogAlsoAfterACleanStop) {
  for (const bool is_clean : {false, true}) {
    ASSERT_TRUE(put(engine(), "key", "1").ok() && engine().sync().ok());
    const LogPosition before = log().position();
    const std::string bytes = read_log(engine(), 0, before.offset);
    ASSERT_TRUE(!is_clean || engine().close().ok());
    disk_.lose_all_unsynced();
    ASSERT_TRUE(disk_.open().ok() && engine().flush().ok());
    EXPECT_TRUE(log().position().lineage() != before.lineage());
    EXPECT_EQ(log().position().common_offset(before), before.offset);
    EXPECT_EQ(read_log(engine(), 0, before.offset), bytes);
  }
}

TEST_F(LoneLogTest, WhatItHasWrittenStaysCommittedWhenItJoinsAShard) {
  ASSERT_TRUE(put(engine(), "alone", "1").ok());
  const uint64_t alone = state_of(engine()).end;
  ASSERT_TRUE(log().lead(lineage_of('a')).ok() && put(engine(), "leader", "1").ok());
  EXPECT_EQ(state_of(engine()).committed, alone);
  EXPECT_GE(state_of(engine()).synced, alone);

  MemoryDisk follower(2, nullptr, {.is_member = true});
  ASSERT_TRUE(copy_log(engine(), follower.engine()).ok());
  ASSERT_TRUE(follower.engine().log()->apply(UINT64_MAX).ok());
  EXPECT_EQ(contents_of(follower.engine()), (Contents{{"alone", "1"}}));
}

TEST_F(LoneLogTest, ReaderPassesOverCommitsThatARestartOfTheLogRepeats) {
  ASSERT_TRUE(put(engine(), "a", "1").ok() && engine().sync().ok());
  disk_.log().fail_next_append(disk_error());
  ASSERT_FALSE(put(engine(), "b", "1").ok());
  ASSERT_TRUE(engine().recover().ok() && put(engine(), "c", "1").ok() && engine().sync().ok());
  for (int start = 0; start < 2; ++start) {
    std::vector<CommitKind> kinds;
    CommitCursor cursor(log(), 0);
    for (auto next = cursor.next(UINT64_MAX); next.ok() && *next; next = cursor.next(UINT64_MAX))
      kinds.push_back((*next)->header.kind);
    EXPECT_EQ(cursor.offset(), state_of(engine()).end);
    kinds.resize(4);
    EXPECT_TRUE(kinds == std::vector({CommitKind::kFirst, CommitKind::kNext, CommitKind::kRestart,
                                      CommitKind::kNext}));
    disk_.lose_all_unsynced();
    ASSERT_TRUE(disk_.open().ok());
  }
  KeyListener listener;
  ASSERT_TRUE(log().add_listener(&listener, /*replays=*/true).ok());
  log().remove_listener(&listener);
  EXPECT_EQ(listener.seen, "restart:bc");
}

// The copy of a store needs that file, because the copy's checkpoint names it.
TEST_F(LoneLogTest, HoldKeepsASegmentOfWhichNothingWasSynced) {
  ASSERT_TRUE(put(engine(), "a", "1").ok() && engine().flush().ok());
  log().set_backlog_bytes(0);
  const uint64_t file = disk_.log().list()->back();
  const std::unique_ptr<LogHold> hold = log().hold(state_of(engine()).written_back, UINT64_MAX);
  disk_.log().fail_next_append(disk_error());
  ASSERT_FALSE(put(engine(), "b", "1").ok());
  ASSERT_TRUE(engine().recover().ok() && engine().flush().ok());
  EXPECT_EQ(disk_.log().list()->front(), file);
}

// A start empties the files behind a lost tail. A failed restart of the log then removes the first of them.
TEST_F(LoneLogTest, GapAmongEmptyFilesIsNoMissingSegment) {
  ASSERT_TRUE(put(engine(), "key", "1").ok() && engine().sync().ok());
  ASSERT_TRUE(disk_.log().create(disk_.log().list()->back() + 2).ok());
  disk_.lose_all_unsynced();
  ASSERT_TRUE(disk_.open().ok());
  EXPECT_EQ(contents_of(engine()), (Contents{{"key", "1"}}));
}

TEST_F(LoneLogTest, StartThatAwaitsAListenerShowsItAllSinceTheCheckpoint) {
  ASSERT_TRUE(put(engine(), "a", "1").ok() && engine().flush().ok());
  ASSERT_TRUE(put(engine(), "b", "1").ok());
  disk_.kill();
  disk_.options().awaits_listener = true;
  ASSERT_TRUE(disk_.open().ok());
  for (int i = 0; i < 5; ++i) ASSERT_TRUE(put(engine(), "c", "1").ok());
  KeyListener listener;
  ASSERT_TRUE(log().add_listener(&listener, /*replays=*/true).ok());
  for (int i = 0; i < 5; ++i) ASSERT_TRUE(put(engine(), "d", "1").ok());
  log().remove_listener(&listener);
  ASSERT_TRUE(put(engine(), "e", "1").ok());
  EXPECT_EQ(listener.seen, "bcccccddddd");
  EXPECT_EQ(testing::get(disk_.tables(), "b"), "1");
}

}  // namespace
}  // namespace syntropy
