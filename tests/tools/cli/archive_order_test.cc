// What goes into an archive when, across failovers and slot moves; its events; its encryption.
#include "tools/cli/backup/archive_order.h"

#include <gtest/gtest.h>

#include <string>

#include "server/backup/archive_events.h"
#include "server/backup/backup_cipher.h"

namespace syntropy {
namespace {

// Three shards. The first has the slot 0, the second all others.
class ArchiveOrderTest : public ::testing::Test {
 protected:
  ArchiveOrderTest() {
    for (const SlotRanges& slots : {one_, rest_, none_}) order_.add_shard(slots, {});
  }

  // The time is also the offset.
  void send(size_t shard, const SlotRanges& slots, uint64_t time_ms, std::string items = {}) {
    const uint64_t first_ms = items.empty() ? 0 : time_ms;
    order_.add(shard, {std::move(items), first_ms, time_ms, false, {{}, time_ms}, slots}, 0);
  }
  void send_idle(uint64_t time_ms) {
    send(1, rest_, time_ms);
    send(2, none_, time_ms);
  }
  std::string released(uint64_t now_ms = 0) {
    std::string all;
    while (const auto next = order_.next(now_ms, false)) all += next->items;
    return all;
  }

  const SlotRanges none_;
  const SlotRanges one_{{0, 0}};
  const SlotRanges rest_{{1, kSlotCount - 1}};
  ArchiveOrder order_;
};

TEST_F(ArchiveOrderTest, CommitWaitsForTheStandbyButNotForEver) {
  order_.set_replicated(0, 10);
  send(0, one_, 10, "a");
  send(0, one_, 20, "b");
  send_idle(20);
  EXPECT_EQ(released(), "a");
  EXPECT_EQ(order_.reach_ms(), 10u);
  EXPECT_EQ(released(ArchiveOrder::kMaxHoldMs), "b");
  EXPECT_EQ(order_.reach_ms(), 20u);
}

TEST_F(ArchiveOrderTest, TailOfAFailedPrimaryGivesWayToItsSuccessor) {
  order_.set_replicated(0, 10);
  send(0, one_, 10, "a");
  send(0, one_, 20, "lost");
  order_.fail(0);
  EXPECT_EQ(released(10 * ArchiveOrder::kMaxHoldMs), "a");
  order_.fail_over(0);
  EXPECT_EQ(order_.point(0).offset, 10u);
  order_.set_replicated(0, std::nullopt);
  send(0, one_, 30, "b");
  send_idle(30);
  EXPECT_EQ(released(), "b");
  EXPECT_EQ(order_.reach_ms(), 30u);
}

TEST_F(ArchiveOrderTest, OwnersOfASlotComeInTheirOrderWhicheverIsAskedFirst) {
  send(0, one_, 10, "a");
  send(0, none_, 11, ".");
  send(1, SlotRanges::all(), 30, "c");
  EXPECT_EQ(released(), "a.");
  send(2, one_, 20, "b");
  send(2, none_, 21, ".");
  send(0, none_, 40);
  send(1, SlotRanges::all(), 40);
  send(2, none_, 40);
  EXPECT_EQ(released(), "b.c");
}

TEST_F(ArchiveOrderTest, GainWaitsForTheLastCommitsOfTheFormerOwner) {
  order_.set_replicated(0, 0);
  send(2, one_, 20, "b");
  send(0, one_, 10, "a");
  send(0, none_, 11, ".");
  send(1, rest_, 30);
  EXPECT_EQ(released(), "");
  order_.set_replicated(0, 11);
  EXPECT_EQ(released(), "a.b");
}

TEST_F(ArchiveOrderTest, ArchiveStopsWhereASlotGoesToAnUnknownNode) {
  send(0, one_, 10);
  send_idle(10);
  released();
  send(0, none_, 20, ".");
  send(0, none_, 30);
  send_idle(30);
  released();
  EXPECT_EQ(order_.reach_ms(), 10u);
  EXPECT_FALSE(order_.has_all_slots());
}

TEST(ArchiveEventsTest, FlushOfSeveralShardsIsOneEventWithTheEarliestTime) {
  using ItemKind = BackupItem::Kind;
  const auto flush_at = [](uint64_t time_ms) {
    return std::vector<BackupItem>{{ItemKind::kDatabases, 0, {}, {"\3\0", 2}},
                                   {ItemKind::kTime, time_ms},
                                   {ItemKind::kFlush, 1, {"\0\0", 2}}};
  };
  ArchiveEvents found;
  found.note_items(0, flush_at(1005));
  found.note_items(1, flush_at(1000));
  found.note_items(0, flush_at(2000));
  for (const uint64_t keys : {1000, 4000}) found.note_mass_deletion(0, 3000, keys);
  found.note_mass_deletion(1, 3500, 2000);
  std::string text;
  for (const ArchiveEvent& event : found.events())
    text += std::to_string(event.time_ms) + " " + event.text + "; ";
  EXPECT_EQ(text,
            "1000 flush of database 3; 2000 flush of database 3; 3001 deletion of 6,000 keys; ");
}

TEST(BackupCipherTest, BlockOpensOnlyUnchangedAtItsPlaceWithItsKey) {
  const std::string header = *BackupCipher::new_header("secret");
  EXPECT_TRUE(BackupCipher::open("other", header).status().is(StatusCode::kInvalidArgument));
  const BackupCipher cipher = *BackupCipher::open("secret", header);
  std::string sealed = *cipher.encrypt("rows", {1, 2, 4});
  EXPECT_NE(sealed, *cipher.encrypt("rows", {1, 2, 4}));
  EXPECT_EQ(cipher.decrypt(sealed, {1, 2, 4}), "rows");
  for (const BackupCipher::Context other : {BackupCipher::Context{9, 2, 4}, {1, 9, 4}, {1, 2, 9}})
    EXPECT_FALSE(cipher.decrypt(sealed, other));
  sealed[13] ^= 1;
  EXPECT_FALSE(cipher.decrypt(sealed, {1, 2, 4}));
}

}  // namespace
}  // namespace syntropy
