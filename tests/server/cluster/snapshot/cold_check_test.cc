// The cold check finds records that nobody reads, and the mender gets them back, in every role.
#include "server/cluster/trees/cold_check.h"

#include <gtest/gtest.h>

#include <optional>
#include <string>
#include <vector>

#include "server/cluster/trees/store_mender.h"
#include "storage/row/local_keys.h"
#include "storage/row/part_records.h"
#include "tests/server/cluster/snapshot/snapshot_member.h"

namespace syntropy::testing {
namespace {

class ColdData : public ::testing::Test {
 protected:
  void SetUp() override {
    primary_.lead();
    primary_.write([](Tick& tick) {
      std::vector<ElementChange> members(8);
      for (size_t i = 0; i < members.size(); ++i)
        members[i].name = std::string_view("abcdefgh").substr(i, 1);
      tick.change_elements(0, "large", RowKind::kSet, members);
      for (int i = 0; i < 300; ++i)
        tick.put(0, "key" + std::to_string(i), RowKind::kString, "v", 0);
    });
    settle();
  }

  void settle() {
    primary_.write_back();
    follower_.replay(primary_);
    follower_.write_back();
    for (SnapshotMember* const member : {&primary_, &follower_}) member->expect_sound();
  }
  /// Changes or loses the first record from `begin` on, as a disk may do it that keeps its checksums right.
  static void rot(SnapshotMember& member, const std::string& begin, bool is_lost) {
    auto [key, value] = scan(member.engine(), begin).front();
    value.back() ^= 1;
    const TableRecord record{key, is_lost ? std::nullopt : std::optional<std::string_view>(value)};
    ASSERT_TRUE(member.log().write_to_tables({&record, 1}).ok());
  }

  SnapshotMember primary_{21};
  SnapshotMember follower_{22};
};

TEST_F(ColdData, SoundStoreIsReadOnceInAPassWhileItChanges) {
  ColdCheck check(primary_.trees());
  for (int i = 0; i < 16; ++i) {
    const Result<ColdCheck::Step> step = check.step(kPositions / 16);
    ASSERT_TRUE(step.ok());
    EXPECT_EQ(step->positions, kPositions / 16);
    EXPECT_TRUE(step->wrong_slots.empty());
    primary_.put("key" + std::to_string(i), "changed");
  }
  EXPECT_EQ(check.stats().passes, 1U);
  EXPECT_EQ(check.stats().rows, 309U);
}

TEST_F(ColdData, LargeSlotTakesSeveralSteps) {
  for (int i = 0; i < 1200; ++i) primary_.put("{tag}" + std::to_string(i), std::string(8000, 'v'));
  ASSERT_TRUE(primary_.trees().read_slots({slot_of("tag"), slot_of("tag")}).ok());
  ColdCheck check(primary_.trees());
  int steps = 0;
  for (; check.stats().passes == 0; ++steps)
    EXPECT_TRUE(check.step(kPositions)->wrong_slots.empty());
  EXPECT_EQ(steps, 3);
  EXPECT_EQ(check.stats().rows, 1509U);
}

TEST_F(ColdData, CheckGoesOnAfterARestart) {
  {
    ColdCheck check(follower_.trees());
    ASSERT_TRUE(check.step(kPositions / 4).ok());
    ASSERT_TRUE(check.save().ok());
  }
  follower_.lose_power();
  EXPECT_EQ(ColdCheck(follower_.trees()).stats().slot, kSlotCount / 4);
}

TEST_F(ColdData, FollowerGetsBackRowsAndIndexRecordsWithoutACommit) {
  rot(follower_, "\x10", /*is_lost=*/false);
  rot(follower_, "\x20", /*is_lost=*/true);
  rot(follower_, std::string(1, kPartSummaryPrefix), /*is_lost=*/false);
  rot(follower_, std::string(1, kPartPagePrefix), /*is_lost=*/true);
  StoreMender mender(follower_.engine(), &follower_.trees(), only_peer(primary_));
  EXPECT_EQ(mender.check_cold(kPositions), kPositions);
  EXPECT_EQ(mender.stats().wrong_slots, 3U);
  mender.mend();
  EXPECT_EQ(mender.stats().wrong_slots, 0U);
  EXPECT_EQ(mender.stats().mended_records, 4U);
  expect_same_store(primary_, follower_);
  mender.stop();
  follower_.lose_power();
  expect_same_store(primary_, follower_);
}

TEST_F(ColdData, PrimaryGetsBackARowWithoutSendingItToItsFollowers) {
  rot(primary_, "\x10", /*is_lost=*/false);
  const uint64_t end = primary_.log().state().end;
  StoreMender mender(primary_.engine(), &primary_.trees(), only_peer(follower_));
  mender.check_cold(kPositions);
  mender.mend();
  EXPECT_EQ(mender.stats().mended_records, 1U);
  EXPECT_EQ(primary_.log().state().end, end);
  expect_same_store(primary_, follower_);
}

TEST_F(ColdData, RecordsOfAnotherPointOfTheLogAreNotTaken) {
  rot(follower_, std::string(1, kPartPagePrefix), /*is_lost=*/true);
  primary_.write([](Tick& tick) {
    std::vector<ElementChange> member(1);
    member[0].name = "later";
    tick.change_elements(0, "large", RowKind::kSet, member);
  });
  const Pairs before = scan(follower_.engine());
  int requests = 0;
  StoreMender::Peers peers = only_peer(primary_);
  peers.replace_store = [&] { ++requests; };
  StoreMender mender(follower_.engine(), &follower_.trees(), peers);
  mender.check_cold(kPositions);
  for (int attempt = 0; attempt < 3; ++attempt) {
    EXPECT_FALSE(mender.stats().is_stuck);
    EXPECT_EQ(mender.mend(), 0U);
  }
  EXPECT_TRUE(mender.stats().is_stuck);
  EXPECT_EQ(requests, 1);
  EXPECT_EQ(scan(follower_.engine()), before);
  ASSERT_TRUE(install_snapshot(primary_, follower_).is_done);
  mender.mend();
  EXPECT_FALSE(mender.stats().is_stuck);
  expect_same_store(primary_, follower_);
}

TEST_F(ColdData, NoSnapshotIsAskedForWhileAPeerCannotAnswer) {
  rot(follower_, "\x10", /*is_lost=*/false);
  StoreMender::Peers peers = only_peer(primary_);
  peers.rows_of = [](const std::string&, const TreeLeaf&) {
    return Status::unavailable("it is away");
  };
  peers.replace_store = [] { ADD_FAILURE() << "the peer may need this node's rows"; };
  StoreMender mender(follower_.engine(), &follower_.trees(), peers);
  mender.check_cold(kPositions);
  for (int attempt = 0; attempt < 4; ++attempt) EXPECT_EQ(mender.mend(), 0U);
  EXPECT_TRUE(mender.stats().is_stuck);
}

TEST_F(ColdData, SnapshotReplacesARottenRowThatNoPeerHasSupplied) {
  rot(follower_, "\x10", /*is_lost=*/false);
  follower_.snapshots().suspect_damage();
  const SnapshotOutcome outcome = install_snapshot(primary_, follower_);
  ASSERT_TRUE(outcome.is_done) << outcome.status.message();
  EXPECT_LT(outcome.records, 10U);
  expect_same_store(primary_, follower_);
}

constexpr uint64_t kWeekMs = uint64_t{7} * 24 * 3'600'000;

TEST(ColdPace, SmallStoreRestsTenMinutesAndEndsAPassInItsInterval) {
  ColdPace pace;
  uint64_t steps = 0;
  uint64_t checked = 0;
  for (uint64_t now_ms = 0; now_ms <= kWeekMs; now_ms += 10'000) {
    const uint64_t positions = pace.begin(now_ms, kWeekMs);
    if (positions == 0) continue;
    EXPECT_EQ(now_ms, ++steps * ColdPace::kMaxRestMs);
    checked += positions;
    pace.finish(positions, 1);
  }
  EXPECT_NEAR(static_cast<double>(checked) / kPositions, 1, 0.001);
}

TEST(ColdPace, SlowStepsTakeAFiftiethOfTheTime) {
  ColdPace pace;
  EXPECT_EQ(pace.begin(0, 1000), 0U);
  EXPECT_EQ(pace.begin(1000, 1000), kPositions);
  EXPECT_EQ(pace.begin(9000, 1000), 0U) << "a step is under way";
  pace.finish(1, 200);
  EXPECT_EQ(pace.begin(10'999, 1000), 0U);
  EXPECT_EQ(pace.begin(11'000, 0), 0U) << "the check is off";
  EXPECT_EQ(pace.begin(11'000, 1000), kPositions);
}

}  // namespace
}  // namespace syntropy::testing
