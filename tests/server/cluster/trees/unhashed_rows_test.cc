// The trees of a standalone node whose long rows change in place.
#include <gtest/gtest.h>

#include <string>

#include "storage/base/random.h"
#include "tests/server/cluster/trees/tree_node.h"
#include "tests/support/soak.h"

namespace syntropy::testing {
namespace {

class UnhashedRowsTest : public ::testing::Test {
 protected:
  static std::string key_of(uint64_t number) { return "{tag}" + std::to_string(number); }

  void put_long(uint64_t number) { node_.put(key_of(number), std::string(3000, 'v')); }
  // A change of a few bytes.
  bool renew(uint64_t number) {
    node_.clock().advance_ms(1);
    const uint64_t at_ms = node_.clock().wall_ms() + 500;
    return node_.run([&](Tick& tick) { tick.set_expiry(0, key_of(number), at_ms); });
  }
  uint64_t unhashed() { return node_.trees().stats().unhashed_rows; }

  TreeNode node_{TreeNode::Logged{}};
};

TEST_F(UnhashedRowsTest, FurtherChangesCostTheJournalNoMarks) {
  put_long(1);
  ASSERT_TRUE(renew(1));
  EXPECT_EQ(unhashed(), 1U);
  const uint64_t before = node_.trees().stats().journal_bytes;
  for (int i = 0; i < 100; ++i) ASSERT_TRUE(renew(1));
  EXPECT_LT(node_.trees().stats().journal_bytes - before, 100 * sizeof(MarkChange));
}

TEST_F(UnhashedRowsTest, AreHashedBeforeTheTreeIsRead) {
  put_long(1);
  const Summary before = node_.root();
  ASSERT_TRUE(renew(1));
  EXPECT_FALSE(node_.trees().at_hand());
  const Summary after = node_.root();
  EXPECT_NE(after, before);
  EXPECT_EQ(node_.expect_right(), 1U);
  EXPECT_EQ(node_.root(), after);
}

TEST_F(UnhashedRowsTest, RowThatWasHashedIsListedAgainByItsNextChange) {
  put_long(1);
  for (int round = 0; round < 3; ++round) {
    for (int i = 0; i < 3; ++i) ASSERT_TRUE(renew(1));
    EXPECT_EQ(unhashed(), 1U);
    EXPECT_EQ(node_.expect_right(), 1U);
  }
}

TEST_F(UnhashedRowsTest, TreesAreReadyAfterACrash) {
  for (uint64_t number = 0; number < 200; ++number) put_long(number);
  ASSERT_TRUE(node_.trees().make_ready().ok());
  ASSERT_TRUE(node_.trees().save().ok());
  for (uint64_t number = 0; number < 200; number += 20) ASSERT_TRUE(renew(number));
  ASSERT_EQ(unhashed(), 10U);
  for (int crashes = 0; crashes < 2; ++crashes) {
    node_.crash();
    EXPECT_EQ(node_.trees().stats().stale_slots, 0U);
    EXPECT_EQ(node_.expect_right(), 200U);
  }
}

TEST_F(UnhashedRowsTest, SlowDiskDelaysTheStartByASecondAndLeavesTheRestToTheBackground) {
  for (uint64_t number = 0; number < 50; ++number)
    node_.put(std::to_string(number), std::string(3000, 'v'));
  ASSERT_TRUE(node_.trees().make_ready().ok());
  ASSERT_TRUE(node_.trees().save().ok());
  const uint64_t at_ms = node_.clock().wall_ms() + 500;
  for (uint64_t number = 0; number < 50; ++number)
    ASSERT_TRUE(node_.run([&](Tick& tick) { tick.set_expiry(0, std::to_string(number), at_ms); }));
  node_.clock().set_step_ms(100);
  node_.crash();
  node_.clock().set_step_ms(0);
  EXPECT_GE(node_.trees().stats().stale_slots, 40U);
  EXPECT_LT(node_.trees().stats().stale_slots, 50U);
  ASSERT_TRUE(node_.trees().make_ready().ok());
  EXPECT_EQ(node_.expect_right(), 50U);
}

TEST_F(UnhashedRowsTest, AreSavedWithTheirNewestValue) {
  put_long(1);
  ASSERT_TRUE(renew(1));
  node_.restart();
  EXPECT_EQ(node_.expect_right(), 1U);
}

TEST_F(UnhashedRowsTest, TreesStayRightUnderRandomChanges) {
  SeededRandom random(1);
  uint64_t most_unhashed = 0;
  for (uint64_t step = 0; step < soak_rounds(4000) && !HasFailure(); ++step) {
    const uint64_t number = random.below(40);
    const uint64_t draw = random.below(400);
    if (draw < 250) {
      EXPECT_TRUE(renew(number));
    } else if (draw < 330) {
      put_long(number);
    } else if (draw < 345) {
      node_.put(key_of(number), "short");
    } else if (draw < 360) {
      EXPECT_TRUE(node_.run([&](Tick& tick) { tick.erase(0, key_of(number)); }));
    } else if (draw < 385) {
      node_.clock().advance_ms(random.below(100));
      EXPECT_TRUE(node_.run([](Tick& tick) { tick.drain_expired(100); }));
    } else if (draw < 386) {
      EXPECT_TRUE(node_.run([](Tick& tick) { tick.flush_db(0); }));
    } else if (draw < 389) {
      node_.crash();
    } else if (draw < 391) {
      EXPECT_TRUE(node_.trees().save().ok());
    } else if (draw < 396) {
      EXPECT_TRUE(node_.trees().make_ready().ok());
      (void)node_.root();
    } else {
      node_.expect_right();
    }
    most_unhashed = std::max(most_unhashed, unhashed());
  }
  EXPECT_GT(most_unhashed, 5U);
}

}  // namespace
}  // namespace syntropy::testing
