// What a queue on a stream relies on: each entry goes to one consumer, and stays pending until it is
// acknowledged.
#include <string>

#include "tests/server/commands/command_fixture.h"

namespace syntropy {
namespace {

// Entries 1-0 to 100-0, all delivered to the consumer "c" of the group "g".
class StreamQueue : public CommandFixture {
 protected:
  void SetUp() override {
    for (int i = 1; i <= 100; ++i) run("XADD s " + std::to_string(i) + " f v");
    run("XGROUP CREATE s g 0");
    run("XGROUP CREATE s other 0");
    run("XREADGROUP GROUP g c STREAMS s >");
  }
};

TEST_F(StreamQueue, XackOfTwoDistantIdsTakesOnlyThose) {
  EXPECT_EQ(show("XACK s g 1 90"), "2");
  EXPECT_EQ(show("XPENDING s g"), "[98 2-0 100-0 [[c 98]]]");
}

TEST_F(StreamQueue, XackOfTwoNearIdsLeavesThoseBetween) {
  EXPECT_EQ(show("XACK s g 4 1 4"), "2");
  EXPECT_EQ(show("XPENDING s g - + 3"), "[[2-0 c 0 1] [3-0 c 0 1] [5-0 c 0 1]]");
}

TEST_F(StreamQueue, AnEntryGoesToOneConsumerOfEachGroup) {
  EXPECT_EQ(show("XREADGROUP GROUP g d STREAMS s >"), "nil");
  EXPECT_EQ(show("XREADGROUP GROUP other d COUNT 1 STREAMS s >"), "[[s [[1-0 [f v]]]]]");
  EXPECT_EQ(show("XACK s other 1 2"), "1");
  EXPECT_EQ(show("XPENDING s g"), "[100 1-0 100-0 [[c 100]]]");
}

TEST_F(StreamQueue, AConsumersHistoryHasOnlyItsOwnEntries) {
  EXPECT_EQ(show("XCLAIM s g d 0 7 JUSTID"), "[7-0]");
  EXPECT_EQ(show("XREADGROUP GROUP g d STREAMS s 0"), "[[s [[7-0 [f v]]]]]");
  EXPECT_EQ(show("XPENDING s g - + 9 d"), "[[7-0 d 0 2]]");
}

TEST_F(StreamQueue, OnlyEntriesThatAreIdleLongEnoughAreClaimed) {
  advance_ms(999);
  EXPECT_EQ(show("XCLAIM s g d 1000 1 JUSTID"), "[]");
  advance_ms(1);
  EXPECT_EQ(show("XAUTOCLAIM s g d 1000 0 COUNT 2 JUSTID"), "[3-0 [1-0 2-0] []]");
  EXPECT_EQ(show("XCLAIM s g e 1000 1 JUSTID"), "[]");
}

TEST_F(StreamQueue, DeletingAConsumerLeavesTheEntriesOfOthersPending) {
  run("XCLAIM s g d 0 7");
  EXPECT_EQ(show("XGROUP DELCONSUMER s g d"), "1");
  EXPECT_EQ(show("XPENDING s g"), "[99 1-0 100-0 [[c 99]]]");
}

TEST_F(StreamQueue, TrimmingKeepsTheNewestAndIdsNeverGoBack) {
  EXPECT_EQ(show("XTRIM s MINID 99"), "98");
  EXPECT_EQ(show("XDEL s 100"), "1");
  EXPECT_EQ(show("XRANGE s - +"), "[[99-0 [f v]]]");
  EXPECT_THAT(show("XADD s 100 f v"), ::testing::HasSubstr("equal or smaller"));
}

TEST_F(StreamQueue, RenameKeepsGroupsAndPendingEntries) {
  const std::string before = show("XINFO STREAM s FULL COUNT 0");
  EXPECT_EQ(show("RENAME s t"), "OK");
  EXPECT_EQ(show("XINFO STREAM t FULL COUNT 0"), before);
}

TEST_F(StreamQueue, UnknownClaimOptionIsShownUpToItsFirstNul) {
  run("XGROUP CREATE claimed g 0 MKSTREAM");
  EXPECT_EQ(run(std::string("XCLAIM claimed g c 0 1-1 a") + '\0' + 'b'),
            "-ERR Unrecognized XCLAIM option 'a'\r\n");
}

}  // namespace
}  // namespace syntropy
