// Elements that are named by stamps stay apart and in their order, also if their key is dated too
// far ahead for the clock to follow.
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "tests/server/dispatch/spooling_node.h"

namespace syntropy {
namespace {

using testing::SpoolingNode;
using testing::unwrapped;

class FarAheadTest : public ::testing::Test {
 protected:
  // All keys are stamped above the flush, and the flush is above the stamp that has come.
  FarAheadTest() {
    node_.keyspace->shared().versions.follow(hlc_stamp(node_.clock.wall_ms() + 3'600'000, 0));
    EXPECT_EQ(node_.ask({"FLUSHDB"}), "+OK\r\n");
  }

  std::string document() { return unwrapped(node_.ask({"JSON.GET", "k"})); }

  SpoolingNode node_;
};

TEST_F(FarAheadTest, AnArrayKeepsAllItemsOfACommand) {
  node_.ask({"JSON.SET", "k", "$", "[0]"});
  node_.fill({"JSON.ARRAPPEND", "k", "$"}, 1, 6);
  node_.fill({"JSON.ARRAPPEND", "k", "$"}, 9, 18);
  node_.fill({"JSON.ARRINSERT", "k", "$", "6"}, 6, 9);
  node_.fill({"JSON.ARRAPPEND", "k", "$"}, 18, 19);
  EXPECT_EQ(document(), "[0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18]");
}

TEST_F(FarAheadTest, AnObjectKeepsTheOrderOfItsNewMembers) {
  node_.ask({"JSON.SET", "k", "$", "{}"});
  node_.ask({"JSON.MERGE", "k", "$", R"({"z":1,"y":2,"x":3})"});
  node_.ask({"JSON.SET", "k", "$.a", "4"});
  EXPECT_EQ(document(), R"({"z":1,"y":2,"x":3,"a":4})");
}

}  // namespace
}  // namespace syntropy
