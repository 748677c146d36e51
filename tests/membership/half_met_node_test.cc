// A node that one primary has met, and that falls silent before it has told anything of itself.
#include <gtest/gtest.h>

#include "tests/membership/small_cluster.h"

namespace syntropy {
namespace {

// Nodes 0 to 2 are primaries. Nodes 3 and 4 are new, and have met no node yet.
class HalfMetNodeTest : public ::testing::Test {
 protected:
  void SetUp() override {
    cluster.meet(0, 1);
    cluster.meet(0, 2);
    cluster.run_for(3000);
    const SlotRange thirds[] = {{0, 5460}, {5461, 10922}, {10923, 16383}};
    for (size_t i = 0; i < 3; ++i) {
      ASSERT_TRUE(cluster.node(i).add_slots({thirds[i]}, cluster.now()).ok());
      cluster.settle(i);
    }
    cluster.run_for(3000);
  }

  // The primary keeps the new node as a contact, of which no other node hears.
  void meet_half(size_t primary, size_t added) {
    cluster.meet(added, primary);
    cluster.kill(added);
    cluster.run_for(1000);
    ASSERT_EQ(cluster.node(primary).members().size(), 4U);
    ASSERT_EQ(cluster.node(0).members().size(), 3U);
  }
  bool both_find_that_node_0_has_failed() {
    cluster.kill(0);
    const auto has_failed_for = [this](size_t primary) {
      return cluster.node(primary).liveness(cluster.id(0)) == Liveness::kFailed;
    };
    return cluster.run_until([&] { return has_failed_for(1) && has_failed_for(2); }, 3000);
  }

  SmallCluster cluster{5};
};

TEST_F(HalfMetNodeTest, VotesCountThoughOnlyOneVoterKnowsIt) {
  meet_half(1, 3);
  EXPECT_TRUE(both_find_that_node_0_has_failed());
}

TEST_F(HalfMetNodeTest, VotesCountThoughEachVoterKnowsAnotherOne) {
  meet_half(1, 3);
  meet_half(2, 4);
  EXPECT_TRUE(both_find_that_node_0_has_failed());
}

}  // namespace
}  // namespace syntropy
