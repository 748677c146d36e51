#include "membership/forgotten_members.h"

#include <gtest/gtest.h>

#include <set>
#include <utility>
#include <vector>

#include "tests/membership/gossip/gossip_support.h"

namespace syntropy {
namespace {

class ForgottenMembersTest : public ::testing::Test {
 protected:
  static constexpr TimeMs kNodeTimeoutMs = 1000;

  // Starts from a disk on which `lister_` lists `listed`.
  void start(const NodeStamp& listed) {
    MemberList view;
    view.put(
        record_of(lister_, {entry_of(EntryKey::kForgotten, 1, encode(ForgottenFact{{listed}}))}));
    view.put(record_of(gone_, {entry_of(EntryKey::kSoftware, 1, "v")}));
    gossip_.start_with(view);
    forgotten_.start(0, kNodeTimeoutMs);
  }
  bool is_member(const NodeId& id) const { return gossip_.members().find(id) != nullptr; }

  const NodeId self_ = id_of(1);
  const NodeId lister_ = id_of(2);
  const NodeId gone_ = id_of(3);
  SeededRandom random_{1};
  Gossip gossip_{{}, self_, random_, 0};
  std::set<NodeId> needed_;
  ForgottenMembers forgotten_{gossip_, [this](const NodeId& id) { return needed_.contains(id); }};
};

TEST_F(ForgottenMembersTest, StoredListsAreAppliedAtTheStartAndTheHighestStampCounts) {
  start({gone_, 50});
  EXPECT_FALSE(is_member(gone_));
  EXPECT_EQ(forgotten_.stamp_of(lister_), 0u);
  forgotten_.add_own({gone_, 40});
  EXPECT_EQ(forgotten_.stamp_of(gone_), 50u);
  forgotten_.add_own({gone_, 60});
  forgotten_.add_own({gone_, 55});
  EXPECT_EQ(forgotten_.stamp_of(gone_), 60u);
}

TEST_F(ForgottenMembersTest, ANeededNodeIsSparedForTwoNodeTimeouts) {
  needed_ = {gone_};
  start({gone_, 50});
  EXPECT_EQ(forgotten_.next_deadline(), 2000u);
  forgotten_.reconsider(gone_);
  forgotten_.tick(1999);
  EXPECT_TRUE(is_member(gone_));
  forgotten_.tick(2000);
  EXPECT_FALSE(is_member(gone_));
  EXPECT_EQ(forgotten_.next_deadline(), UINT64_MAX);
}

TEST_F(ForgottenMembersTest, ASparedNodeIsRemovedOnceItIsNoLongerNeeded) {
  needed_ = {gone_};
  start({gone_, 50});
  needed_.clear();
  forgotten_.reconsider(gone_);
  forgotten_.reconsider(lister_);
  EXPECT_FALSE(is_member(gone_));
  EXPECT_TRUE(is_member(lister_));
}

TEST_F(ForgottenMembersTest, ANodeThatNoMemberListsAnyMoreIsAcceptedAgain) {
  start({gone_, 50});
  ASSERT_TRUE(gossip_.forget(lister_, 60));
  GossipReady ready;
  gossip_.take_ready(ready);
  for (const MemberChange& change : ready.changes) forgotten_.on_change(change);
  const GossipPush rumour = {0, 0, {delta_of(gone_, 0, {entry_of(EntryKey::kSoftware, 2, "w")})}};
  gossip_.step(gone_, rumour, 0);
  EXPECT_FALSE(is_member(gone_));
  forgotten_.lift_unlisted();
  gossip_.step(gone_, rumour, 0);
  EXPECT_TRUE(is_member(gone_));
}

TEST_F(ForgottenMembersTest, AFullListDropsTheLowestStampAndStaysInOrder) {
  for (uint64_t i = 1; i <= kMaxForgotten + 1; ++i) forgotten_.add_own({id_of(100 + i), i});
  EXPECT_EQ(forgotten_.stamp_of(id_of(101)), 0u);
  EXPECT_EQ(forgotten_.stamp_of(id_of(102)), 2u);
  EXPECT_EQ(forgotten_.own().forgotten.size(), kMaxForgotten);
  EXPECT_TRUE(decode_fact<ForgottenFact>(encode(forgotten_.own())).ok());
}

}  // namespace
}  // namespace syntropy
