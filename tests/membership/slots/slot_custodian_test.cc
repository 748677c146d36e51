// The slots of a shard of one, whose changes commit at once. tests/server/cluster/slot_mover_test.cc has
// whole nodes.
#include "membership/shard/slot_custodian.h"

#include <gtest/gtest.h>

#include <memory>
#include <string>

#include "tests/membership/slots/slots_support.h"

namespace syntropy {
namespace {

using testing::kLinger;
using testing::node;

// Node 1 leads the shard node(101), and node 2 the shard node(102).
class SlotCustodianTest : public ::testing::Test {
 protected:
  void start(OwnershipState state = {}) {
    state.current_epoch = state.config_epoch = 3;
    state.slots = {{0, 99}};
    ownership_ = std::make_unique<Ownership>(node(1), std::move(state));
    custodian_ = std::make_unique<SlotCustodian>(*ownership_, group_, [](const NodeId& id) {
      return id == node(1) ? node(101) : node(102);
    });
    auto other = std::make_shared<MemberRecord>();
    other->id = node(2);
    other->entries.push_back(
        {EntryKey::kRole, ++other->max_version,
         std::make_shared<const std::string>(encode(RoleFact{{}, node(102), false}))});
    members_.put(other);
    hear(2, {{100, 199}});
    group_.set_known({.id = node(101), .nodes = {{node(1)}}});
    group_.set_mark(LogMark{.is_whole = true});
    group_.set_wishes({.lease_ms = 500, .claimed = custodian_->claimed()});
    settle();
    ASSERT_TRUE(custodian_->is_settled());
  }
  void hear(uint64_t epoch, SlotRanges slots) {
    ownership_->set_claim(node(2), {epoch, std::move(slots)}, kLinger);
  }
  void settle() {
    do {
      group_.tick(now_);
    } while (custodian_->align(members_, /*is_cut_off=*/false, now_));
  }
  const OwnershipState& own() const { return ownership_->state(); }

  TimeMs now_ = 1000;
  MemberList members_;
  ShardGroup group_{node(1), {}, now_};
  std::unique_ptr<Ownership> ownership_;
  std::unique_ptr<SlotCustodian> custodian_;
};

TEST_F(SlotCustodianTest, AddsOnlySlotsWithoutAnOwner) {
  start();
  EXPECT_TRUE(custodian_->add({{199, 200}}).is(StatusCode::kAlreadyExists));
  ASSERT_TRUE(custodian_->add({{200, 201}}).ok());
  EXPECT_FALSE(own().slots.contains(200)) << "the config is not committed yet";
  settle();
  EXPECT_EQ(own().slots.text(), "0-99 200-201");
}

TEST_F(SlotCustodianTest, RemovedSlotIsOrphanedUntilItIsAddedAgain) {
  start();
  ASSERT_TRUE(custodian_->remove({{99, 100}}, now_ + 100).ok());
  EXPECT_EQ(own().slots.text(), "0-98");
  EXPECT_FALSE(ownership_->map().owner(100));
  settle();
  EXPECT_EQ(group_.slots().orphaned.text(), "99");
  ASSERT_TRUE(custodian_->add({{99, 100}}).ok());
  settle();
  EXPECT_TRUE(group_.slots().orphaned.empty());
  EXPECT_EQ(ownership_->map().owner_by_claims(100), node(1));
}

TEST_F(SlotCustodianTest, TakesOnlyExpectedSlots) {
  start();
  EXPECT_FALSE(custodian_->take({{100, 109}}, node(2)).ok());
  ASSERT_TRUE(custodian_->expect({{100, 109}}, node(2)).ok());
  settle();
  EXPECT_EQ(own().spare.text(), "100-109");
  hear(8, {{100, 199}});
  ASSERT_TRUE(custodian_->take({{100, 109}}, node(2)).ok());
  settle();
  EXPECT_EQ(ownership_->claim(), (SlotsFact{9, {{0, 109}}}));
  EXPECT_TRUE(own().spare.empty());
}

TEST_F(SlotCustodianTest, GivenSlotsStayClaimedUntilTheyAreTaken) {
  start();
  ASSERT_TRUE(custodian_->give({{0, 9}}, node(102)).ok());
  settle();
  EXPECT_EQ(own().slots.text(), "0-99");
  EXPECT_EQ(custodian_->withheld().text(), "0-9");
  EXPECT_FALSE(custodian_->remove({{0, 0}}, now_).ok());
  hear(5, {{0, 9}, {100, 199}});
  settle();
  EXPECT_EQ(group_.slots(), (ShardSlots{.served = {{10, 99}}}));
  EXPECT_EQ(own().spare.text(), "0-9");
}

TEST_F(SlotCustodianTest, GivenSlotsComeBackAboveAnUnheardClaimWhenTheTargetHasNoNodes) {
  start();
  ASSERT_TRUE(custodian_->give({{0, 9}}, node(102)).ok());
  settle();
  members_.erase(node(2));
  ownership_->remove(node(2));
  settle();
  EXPECT_TRUE(custodian_->withheld().empty());
  hear(5, {{0, 9}, {100, 199}});  // it had taken them
  EXPECT_EQ(ownership_->map().owner(0), node(1));
}

TEST_F(SlotCustodianTest, DisputedSlotIsClaimedAgainIfNobodyConfirmsTheOtherClaim) {
  start();
  hear(5, {{99, 199}});
  settle();
  EXPECT_EQ(custodian_->disputed().text(), "99");
  EXPECT_FALSE(ownership_->owns(99));
  now_ = custodian_->next_deadline();
  settle();
  EXPECT_TRUE(ownership_->owns(99));
  EXPECT_EQ(custodian_->next_deadline(), UINT64_MAX);
}

TEST_F(SlotCustodianTest, OnlyADisputedSlotIsConceded) {
  start();
  hear(5, {{99, 199}});
  settle();
  ASSERT_TRUE(custodian_->concede({{98, 99}}).ok());
  now_ += SlotCustodian::kDisputeMs;
  settle();
  EXPECT_EQ(group_.slots(), (ShardSlots{.served = {{0, 98}}, .orphaned = {{99, 99}}}));
  EXPECT_EQ(ownership_->map().owner(99), node(2));
}

TEST_F(SlotCustodianTest, OpenSlotsOfVersion1GoIntoTheFirstConfig) {
  OwnershipState state;
  state.left_migrating = {{5, node(2)}};
  state.left_importing = {{105, node(2)}};
  start(state);
  EXPECT_EQ(custodian_->withheld().text(), "5");
  EXPECT_EQ(group_.slots().orphaned.text(), "105");
  EXPECT_TRUE(own().left_migrating.empty() && own().left_importing.empty());
  ownership_->take_ready();
  members_.erase(node(2));
  settle();
  EXPECT_TRUE(ownership_->take_ready().view_changed);
  EXPECT_TRUE(custodian_->withheld().empty()) << "nobody is left who has the other keys";
}

TEST(ShardSlots, ComeBackFromTheirBytes) {
  ShardSlots slots{{{0, 9}}, {{10, 11}}, node(102), {{node(103), {{20, 29}}}}};
  for (const bool has_open_slots : {false, true}) {
    if (has_open_slots) {
      slots.orphaned = {{30, 30}};
      slots.split = {{node(102), {{3, 3}}}};
    }
    std::string bytes;
    encode(slots, &bytes);
    ByteReader reader(bytes);
    ShardSlots decoded;
    ASSERT_TRUE(decode_shard_slots(&reader, &decoded));
    EXPECT_EQ(decoded, slots);
    ByteReader cut(std::string_view(bytes).substr(0, bytes.size() - 1));
    EXPECT_FALSE(decode_shard_slots(&cut, &decoded));
  }
}

}  // namespace
}  // namespace syntropy
