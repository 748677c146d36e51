#include "membership/joining.h"

#include <gtest/gtest.h>

#include "tests/membership/gossip/gossip_support.h"

namespace syntropy {
namespace {

class JoiningTest : public ::testing::Test {
 protected:
  // In a cluster of ten, with a node timeout of two seconds.
  bool receive(uint64_t from, const GossipMessage& message, TimeMs now,
               GossipMode mode = GossipMode::kPushPull) {
    joining_.on_gossip(id_of(from), message);
    return joining_.heard_enough(id_of(from), message, 10, slots_, mode, now);
  }
  void add_owners(uint16_t count) {
    for (uint16_t i = 1; i <= count; ++i) slots_.set_claim(id_of(i), i, {{i, i}});
  }

  Joining joining_{id_of(0), 2000, 0};
  SlotMap slots_;
};

TEST_F(JoiningTest, ADiskThatKnowsTheOthersWaitsForThreeDifferentAnswers) {
  joining_.listen(Joining::Disk::kOtherMembers);
  EXPECT_FALSE(joining_.accepts_unknown(10));
  EXPECT_FALSE(receive(1, GossipAgree{}, 1));
  EXPECT_FALSE(receive(1, GossipAgree{}, 2));
  EXPECT_FALSE(receive(2, GossipAck{}, 3));
  EXPECT_FALSE(receive(3, GossipSyn{}, 4));
  EXPECT_TRUE(receive(3, GossipAgree{}, 5));
  EXPECT_FALSE(joining_.may_serve(5));
  joining_.stop_listening();
  EXPECT_TRUE(joining_.may_serve(5));
}

TEST_F(JoiningTest, AfterASecondTheNodeMayServeAndOneAnswerIsEnough) {
  joining_.listen(Joining::Disk::kOtherMembers);
  EXPECT_EQ(joining_.next_deadline(), 1000u);
  EXPECT_FALSE(joining_.may_serve(999));
  joining_.tick(1000);
  EXPECT_TRUE(joining_.may_serve(1000));
  EXPECT_EQ(joining_.next_deadline(), UINT64_MAX);
  EXPECT_TRUE(receive(1, GossipAgree{}, 1000));
}

TEST_F(JoiningTest, SilentReplicasAreAwaitedForTwentySecondsAtMost) {
  joining_.set_node_timeout(15'000);
  joining_.listen(Joining::Disk::kOtherMembers);
  joining_.await_replicas({id_of(1), id_of(2)});
  joining_.tick(1000);
  EXPECT_EQ(joining_.next_deadline(), 20'000u);
  EXPECT_FALSE(joining_.may_serve(19'999));
  EXPECT_TRUE(joining_.may_serve(20'000));
}

TEST_F(JoiningTest, ReplicasThatRefuseConnectionsAreNotAwaited) {
  joining_.listen(Joining::Disk::kOtherMembers);
  joining_.await_replicas({id_of(1), id_of(2)});
  joining_.on_refusal(id_of(1));
  EXPECT_FALSE(joining_.may_serve(1000));
  joining_.on_refusal(id_of(2));
  EXPECT_FALSE(joining_.may_serve(999));
  EXPECT_TRUE(joining_.may_serve(1000));
}

TEST_F(JoiningTest, AnEmptyDiskThatWasMetWaitsASecondForNodesThatRememberIt) {
  joining_.listen(Joining::Disk::kEmpty);
  EXPECT_TRUE(joining_.may_serve(0));
  EXPECT_TRUE(joining_.accepts_unknown(10));
  joining_.on_meet(5000);
  joining_.on_meet(5500);
  EXPECT_FALSE(receive(1, GossipAgree{}, 5999));
  EXPECT_TRUE(receive(1, GossipAgree{}, 6000));
}

TEST_F(JoiningTest, ALostDiskWaitsForMoreThanHalfOfTheOwners) {
  add_owners(4);
  joining_.listen(Joining::Disk::kEmpty);
  joining_.on_unknown_sender(100);
  for (const uint64_t from : {7, 8, 1, 2}) EXPECT_FALSE(receive(from, GossipAgree{}, 200)) << from;
  EXPECT_TRUE(receive(3, GossipAgree{}, 200));
}

TEST_F(JoiningTest, ALostDiskGivesUpOnTheOwnersButNotOnAFullAnswer) {
  add_owners(4);
  joining_.listen(Joining::Disk::kEmpty);
  joining_.on_unknown_sender(100);
  EXPECT_FALSE(receive(1, GossipAck{}, 8100));
  joining_.set_node_timeout(3000);
  EXPECT_FALSE(receive(1, GossipAgree{}, 12'099));
  EXPECT_TRUE(receive(1, GossipAck{}, 12'100));
}

TEST_F(JoiningTest, WhereNoNodeAnswersTwentyPushesAreEnough) {
  joining_.listen(Joining::Disk::kOtherMembers);
  for (int i = 1; i <= 20; ++i) EXPECT_EQ(receive(1, GossipPush{}, 1, GossipMode::kPush), i == 20);
}

}  // namespace
}  // namespace syntropy
