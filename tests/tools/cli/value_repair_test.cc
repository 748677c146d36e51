// Repairs between stores with separate histories, one scene for each way in which they could harm.
#include "tools/cli/compare/value_repair.h"

#include <gtest/gtest.h>

#include "storage/keyspace/libraries.h"
#include "storage/merge/copy_version.h"
#include "storage/merge/row_merger.h"
#include "storage/row/long_string.h"
#include "storage/types/string_reader.h"
#include "tests/tools/cli/repair_node.h"

namespace syntropy::testing {
namespace {

const ValueRepairPlan kPushPlan{.push = true};
const ValueRepairPlan kBothPlan{.pull = true, .push = true};

/// The parameter: whether the stores keep their dead rows, as sites do.
class ValueRepairTest : public ::testing::TestWithParam<bool> {
 protected:
  ValueOutcome repair(const ValueRepairPlan& plan, const RowComparisonOptions& options = {}) {
    const Result<ValueOutcome> outcome = run_repair(a_, b_, plan, options);
    EXPECT_TRUE(outcome.ok()) << outcome.status().message();
    return outcome.ok() ? *outcome : ValueOutcome();
  }
  void expect_equal() {
    EXPECT_EQ(a_.values(), b_.values());
    EXPECT_EQ(repair({}).total(), 0u);
  }
  static std::string fields(RepairNode& node, const std::string& key) {
    std::string names;
    SeenValues values = node.values();
    for (const auto& [name, value] : values["0/" + key].elements) names += name + " ";
    return names;
  }
  static std::string text(RepairNode& node, const std::string& key) {
    return node.values()["0/" + key].elements[""];
  }

  ManualClock clock_;
  RepairNode a_{clock_, 100, GetParam()};
  RepairNode b_{clock_, 200, GetParam()};
};

INSTANTIATE_TEST_SUITE_P(Stores, ValueRepairTest, ::testing::Bool());

TEST_P(ValueRepairTest, AFlushOfTheOtherSideDeletesNothing) {
  a_.hset("h", "old");
  a_.set("s", "v");
  b_.flush();
  a_.hset("h", "new");
  b_.hset("h", "of-b");
  EXPECT_EQ(repair(kBothPlan).repair.copied_to_b, 2u);
  EXPECT_EQ(fields(a_, "h"), "new of-b old ");
  EXPECT_EQ(text(b_, "s"), "v");
  expect_equal();
}

TEST_P(ValueRepairTest, AFlushedStoreGetsItsOwnWritesBack) {
  b_.hset("h", "old");
  repair(kBothPlan);
  b_.flush();
  b_.hset("h", "new");
  repair(kBothPlan);
  EXPECT_EQ(fields(a_, "h"), "new old ");
  expect_equal();
}

TEST_P(ValueRepairTest, AFlushDoesNotTravelWithACopy) {
  RepairNode third(clock_, 300, GetParam());
  RepairNode twin(clock_, 100, GetParam());  // as A's snapshot, it has A's writer id
  twin.hset("h", "old");
  ASSERT_TRUE(run_repair(twin, third, kPushPlan).ok());
  b_.flush();
  b_.hset("h", "new");
  repair(kBothPlan);
  ASSERT_TRUE(run_repair(a_, third, kBothPlan).ok());
  EXPECT_EQ(fields(third, "h"), "new old ");
}

TEST_P(ValueRepairTest, AnElementThatTheTargetHasSeenReachesItsReplicas) {
  RepairNode twin(clock_, 200, /*is_site=*/false);  // as B's snapshot, it has B's writer id
  twin.hset("h", "lost");
  b_.hset("h", "kept");
  // The node checks that a merge of its old row with its new one gives the new one.
  EXPECT_EQ(run_repair(twin, b_, kPushPlan)->repair.copied_to_b, 1u);
  EXPECT_EQ(fields(b_, "h"), "kept lost ");
}

TEST_P(ValueRepairTest, APurgeOfTheOtherSideDeletesNothing) {
  a_.hset("h", "of-a");
  b_.set("gone", "v");
  b_.erase("gone");
  b_.purge();
  b_.hset("h", "of-b");
  repair(kBothPlan);
  EXPECT_EQ(fields(a_, "h"), "of-a of-b ");
  expect_equal();
}

TEST_P(ValueRepairTest, AnExpiryOfTheOtherSideDeletesNothing) {
  a_.hset("h", "of-a");
  b_.hset("h", "expires");
  b_.run([&](Tick& tick) { tick.set_expiry(0, "h", clock_.wall_ms() + 5); });
  clock_.advance_ms(10);
  b_.hset("h", "of-b");
  repair(kBothPlan);
  EXPECT_EQ(fields(a_, "h"), "of-a of-b ");
  expect_equal();
}

TEST_P(ValueRepairTest, ACopyIsNoNewerThanItsOriginal) {
  RepairNode snapshot(clock_, 300, GetParam());
  snapshot.set("k", "old");
  a_.set("k", "new");
  b_.flush();
  ASSERT_TRUE(run_repair(snapshot, b_, kPushPlan).ok());
  repair(kBothPlan);
  EXPECT_EQ(text(a_, "k"), "new");
  expect_equal();
}

TEST_P(ValueRepairTest, IncrementsOfACopyAddUp) {
  a_.increment("n", 100);
  b_.flush();
  repair(kPushPlan);
  a_.increment("n", 7);
  b_.increment("n", 3);
  repair(kBothPlan);
  EXPECT_EQ(text(a_, "n"), "110");
  expect_equal();
}

TEST_P(ValueRepairTest, CountersThatBeganApartAddUpWhateverWasFlushedOrPurged) {
  a_.increment("n", 7);
  b_.flush();
  b_.purge();
  b_.increment("n", 3);
  repair(kPushPlan);
  a_.increment("n", 100);
  repair(kBothPlan);
  EXPECT_EQ(text(a_, "n"), "110");
  expect_equal();
}

TEST_P(ValueRepairTest, KeysGoToTheDatabaseThatClientsSee) {
  a_.set("k", "v");
  repair(kPushPlan);
  if (GetParam()) return;  // a site refuses SWAPDB
  a_.run([](Tick& tick) { tick.swap_dbs(0, 1); });
  EXPECT_EQ(repair({}).total(), 2u) << "the rows are equal, and the databases are not";
  EXPECT_EQ(repair(kBothPlan).repair.mended(), 2u);
  EXPECT_EQ(a_.values().size(), 2u);
  expect_equal();
}

TEST_P(ValueRepairTest, OnlyASitePassesDeletedKeysOn) {
  a_.set("k", "v");
  for (const char* field : {"1", "2", "3", "4", "5", "6"}) a_.hset("h", field);
  repair(kPushPlan);
  a_.erase("k");
  a_.hdel("h", "3");
  EXPECT_EQ(repair(kBothPlan).repair.erased_at_b, GetParam() ? 1u : 0u);
  EXPECT_EQ(fields(b_, "h"), "1 2 3 4 5 6 ") << "only a site keeps the deletion of an element";
  expect_equal();
}

TEST_P(ValueRepairTest, ASparedSideGetsNewerValuesAndNoKeyThatItLacks) {
  a_.set("both", "old");
  b_.set("both", "new");
  a_.set("of-a", "v");
  b_.set("of-b", "v");
  const RepairCounts counts =
      repair({.pull = true, .push = true, .takes_absent_keys = {.a = false}}).repair;
  EXPECT_EQ(counts.withheld_from_a, 1u);
  EXPECT_FALSE(a_.values().contains("0/of-b"));
  EXPECT_EQ(text(a_, "both") + text(b_, "of-a"), "newv");
}

TEST_P(ValueRepairTest, ACollectionThatWasBegunAgainLosesItsOldElements) {
  a_.hset("h", "old");
  repair(kPushPlan);
  a_.erase("h");
  a_.hset("h", "new");
  repair(kBothPlan);
  EXPECT_EQ(fields(b_, "h"), "new ");
  expect_equal();
}

TEST_P(ValueRepairTest, OnlyThePartsThatDifferTravel) {
  a_.set("long", std::string(20 * kPieceBytes, 'a'));
  repair(kPushPlan);
  a_.run([](Tick& tick) { write_range(tick, 0, "long", 0, "of a"); });
  b_.run([](Tick& tick) { write_range(tick, 0, "long", 5 * kPieceBytes, "of b"); });
  b_.bytes_exchanged = 0;
  repair(kBothPlan);
  EXPECT_EQ(text(a_, "long").substr(5 * kPieceBytes, 4), "of b");
  EXPECT_EQ(text(b_, "long").substr(0, 4), "of a");
  // At a site every piece of the copy has another version.
  if (!GetParam()) {
    EXPECT_LT(b_.bytes_exchanged, 5 * kPieceBytes);
  }
  expect_equal();
}

TEST_P(ValueRepairTest, AStringThatLacksPiecesIsNoticedNeverCopiedAndReplaced) {
  a_.set("long", std::string(3 * kPieceBytes, 'a'));
  const auto rows = a_.rows();
  b_.run([&](Tick& tick) {
    for (const auto& [key, row] : rows) {
      if (!has_subkey(key)) (void)RowMerger(tick).merge_row(key, row);
    }
  });
  EXPECT_EQ(b_.problems(), std::vector<std::string>{
                               "db0 key \"long\": the string lacks pieces, and cannot be read"});
  RepairNode empty(clock_, 300, GetParam());
  EXPECT_EQ(run_repair(b_, empty, kPushPlan)->repair.failed, 1u);
  EXPECT_TRUE(empty.rows().empty());
  EXPECT_EQ(repair(kPushPlan).repair.copied_to_b, 1u);
  expect_equal();
}

TEST_P(ValueRepairTest, MoreKeysThanCanBeRememberedAreRepairedAndCountedOnce) {
  for (int i = 0; i < 12; ++i) a_.set("key" + std::to_string(i), "v");
  const ValueOutcome outcome = repair(kPushPlan, {.max_remembered = 5});
  EXPECT_EQ(outcome.total(), 12u);
  EXPECT_EQ(outcome.repair.copied_to_b, 12u);
  expect_equal();
}

TEST_P(ValueRepairTest, ADatabaseThatTheTargetLacksIsAFailure) {
  RepairNode small(clock_, 300, GetParam(), 1);
  a_.run([](Tick& tick) { tick.put(1, "k", RowKind::kString, "v", 0); });
  const RepairCounts counts = run_repair(a_, small, kPushPlan)->repair;
  EXPECT_EQ(counts.mended(), 0u);
  EXPECT_EQ(counts.failures,
            std::vector<std::string>{"k: B has no database 1: raise its 'databases'"});
}

TEST_P(ValueRepairTest, LibrariesAreCopied) {
  a_.run([](Tick& tick) { (void)write_library(tick, "lib", "code"); });
  EXPECT_EQ(repair(kPushPlan).repair.copied_to_b, 1u);
  b_.run([](Tick& tick) { EXPECT_EQ(read_libraries(tick).at(0).code, "code"); });
}

TEST_P(ValueRepairTest, ARequestThatIsCutShortOrGarbledChangesNothingOrIsSound) {
  for (const char* field : {"1", "2", "3", "4", "5"}) a_.hset("h", field);
  const ValueQuery query{0, "h"};
  const auto images =
      ValueClient([&](const auto& asked) { return a_.exchange(asked); }).read({&query, 1});
  std::string request;
  (void)ValueClient([&](const auto& asked) { return request = asked; }).merge(*images);
  for (size_t bytes = 0; bytes < request.size(); ++bytes) {
    EXPECT_FALSE(b_.exchange(request.substr(0, bytes)).ok());
  }
  EXPECT_TRUE(b_.rows().empty());
  for (size_t at = 0; at < request.size(); ++at) {
    std::string garbled = request;
    garbled[at] ^= 4;
    (void)b_.exchange(garbled);  // the node checks itself after a commit
  }
}

TEST(CopyVersion, CheckVector) {
  const Version copy = copy_version(copy_stamp_above(hlc_stamp(2, 0)), {9, 77});
  EXPECT_EQ(copy, (Version{0x2FFFE, 0xB400000000000009}));
  EXPECT_EQ(original_version(copy), (Version{9, kUnknownWriter}));
  EXPECT_EQ(original_version({0x2FFFD, copy.writer}).stamp, 0x2FFFDu);
  EXPECT_EQ(original_version(copy_version(copy.stamp, {9, 0})), (Version{9, 0}));
  EXPECT_EQ(copy_stamp_above(0x2FFFE), 0x3FFFEu);
}

}  // namespace
}  // namespace syntropy::testing
