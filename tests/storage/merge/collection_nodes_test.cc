// Collections on two or three nodes: what must hold whoever was away, expired or deleted something
// meanwhile.
#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <vector>

#include "storage/merge/row_merger.h"
#include "storage/merge/row_purger.h"
#include "storage/types/collection_reader.h"
#include "storage/types/hash.h"
#include "storage/types/set.h"
#include "tests/storage/merge/merging_node.h"

namespace syntropy {
namespace {

using testing::Change;
using testing::MergingNode;
using What = ElementChange::What;

constexpr uint16_t kDb = 0;
constexpr std::string_view kKey = "h";

void set(Tick& tick, std::string_view field, std::string_view value) {
  const std::string_view pair[] = {field, value};
  set_fields(tick, kDb, kKey, pair);
}

void remove(Tick& tick, std::string_view field) {
  remove_elements(tick, kDb, kKey, RowKind::kHash, {&field, 1});
}

void add(Tick& tick, std::string_view field, int64_t delta) {
  ASSERT_TRUE(increment_field(tick, kDb, kKey, field, delta).ok());
}

/// 0: never.
void expire(Tick& tick, std::string_view field, uint64_t at_ms) {
  ElementChange change;
  change.name = field;
  change.what = What::kExpire;
  change.expires_at_ms = at_ms;
  tick.change_elements(kDb, kKey, RowKind::kHash, {&change, 1});
}

/// "a=1 b=2"
std::string shown(MergingNode& node) {
  Tick tick(node.keyspace());
  tick.begin_command(node.clock().wall_ms(), ReadTier::kDisk);
  std::string text;
  DigitsBuffer digits;
  CollectionReader(tick, kDb, kKey, RowKind::kHash)
      .for_each([&](std::string_view name, const RowView& row) {
        if (!text.empty()) text += ' ';
        text += std::string(name) + "=" + std::string(string_value(row, &digits));
      });
  return text;
}

/// All that the node holds, as who was away gets it.
Change all_of(MergingNode& node) { return {node.rows(), node.flushes()}; }

class CollectionNodes : public ::testing::Test {
 protected:
  void pass(uint64_t ms) {
    for (MergingNode* node : {&a_, &b_, &c_}) node->clock().advance_ms(ms);
  }
  void set_clocks(uint64_t wall_ms) {
    for (MergingNode* node : {&a_, &b_, &c_}) node->clock().set_wall_ms(wall_ms);
  }
  /// All have heard of what died until now.
  void settle() {
    pass(10);
    HlcStamp newest = 0;
    for (MergingNode* node : {&a_, &b_, &c_}) {
      newest = std::max(newest, node->keyspace().latest_stamp());
    }
    for (MergingNode* node : {&a_, &b_, &c_}) {
      node->run([&](Tick& tick) { RowPurger(tick).raise_purge_watermark(newest); });
    }
  }
  void pile_up_tombstones(MergingNode& node) {
    for (uint32_t i = 0; i < PartLimits().elements + 6; ++i) {
      const std::string field = "gone" + std::to_string(i);
      node.run([&](Tick& tick) { set(tick, field, "x"); });
      node.run([&](Tick& tick) { remove(tick, field); });
    }
  }

  MergingNode a_{1000}, b_{2000}, c_{3000};
};

TEST_F(CollectionNodes, AnIncrementAfterAForgottenDeletionComesToAll) {
  b_.merge(a_.run([](Tick& tick) {
    set(tick, "other", "0");
    add(tick, "n", 5);
  }));
  b_.merge(a_.run([](Tick& tick) { remove(tick, "n"); }));
  settle();
  b_.merge(a_.run([](Tick& tick) {
    set(tick, "other", "1");
    add(tick, "n", 1);
  }));
  EXPECT_EQ(shown(a_), "n=1 other=1");
  EXPECT_EQ(shown(b_), shown(a_));
  a_.merge(all_of(b_));
  EXPECT_EQ(shown(a_), "n=1 other=1");
}

TEST_F(CollectionNodes, AnIncrementAfterAForgottenDeletionComesToWhoWasAway) {
  b_.merge(a_.run([](Tick& tick) { add(tick, "n", 5); }));
  b_.merge(a_.run([](Tick& tick) { remove(tick, "n"); }));
  pile_up_tombstones(a_);
  a_.run([](Tick& tick) { add(tick, "n", 1); });
  b_.merge(all_of(a_));
  EXPECT_EQ(shown(b_), "n=1");
}

TEST_F(CollectionNodes, AWriteBeforeADeletionLosesHoweverManyDeletionsFollow) {
  const Change base = c_.run([](Tick& tick) { set(tick, "other", "0"); });
  a_.merge(base);
  b_.merge(base);
  pass(10);
  const Change apart = a_.run([](Tick& tick) { set(tick, "x", "apart"); });
  pass(10);
  b_.merge(c_.run([](Tick& tick) { set(tick, "x", "deleted"); }));
  c_.run([](Tick& tick) { remove(tick, "x"); });
  pile_up_tombstones(c_);
  c_.merge(apart);
  EXPECT_EQ(shown(c_), "other=0");
  b_.merge(all_of(c_));
  EXPECT_EQ(shown(b_), shown(c_));
  c_.merge(all_of(b_));
  EXPECT_EQ(shown(c_), "other=0");
}

TEST_F(CollectionNodes, ACounterThatNoLongerExpiresStays) {
  const uint64_t now_ms = a_.clock().wall_ms();
  b_.merge(a_.run([&](Tick& tick) {
    set(tick, "other", "0");
    add(tick, "n", 5);
    expire(tick, "n", now_ms + 10'000);
  }));
  settle();
  pass(1000);
  b_.run([](Tick& tick) { expire(tick, "n", 0); });
  pass(20'000);
  b_.merge(a_.run([](Tick& tick) { set(tick, "other", "1"); }));
  EXPECT_EQ(shown(b_), "n=5 other=1");
}

TEST_F(CollectionNodes, ANewHashHasNotTheExpiryOfTheOldOne) {
  const uint64_t now_ms = a_.clock().wall_ms();
  a_.run([&](Tick& tick) {
    set(tick, "old", "1");
    tick.set_expiry(kDb, kKey, now_ms + 1000);
  });
  a_.run([](Tick& tick) { remove(tick, "old"); });
  b_.merge(a_.run([](Tick& tick) { set(tick, "new", "1"); }));
  pass(2000);
  EXPECT_EQ(shown(a_), "new=1");
  EXPECT_EQ(shown(b_), "new=1");
}

TEST_F(CollectionNodes, WhatIsWrittenAsItsKeyExpiresIsWellFormed) {
  const uint64_t at_ms = a_.clock().wall_ms() + 100;
  b_.merge(a_.run([&](Tick& tick) {
    add(tick, "n", 1);
    tick.set_expiry(kDb, kKey, at_ms);
  }));
  set_clocks(at_ms);
  b_.merge(a_.run([](Tick& tick) { add(tick, "n", 1); }));
  EXPECT_EQ(shown(a_), "n=1");
  EXPECT_EQ(shown(b_), "n=1");
}

TEST_F(CollectionNodes, WhatIsWrittenWhenTheClockWasSetBackIsWellFormed) {
  const uint64_t now_ms = a_.clock().wall_ms();
  a_.run([&](Tick& tick) {
    set(tick, "f", "1");
    add(tick, "n", 1);
    expire(tick, "n", now_ms + 50);
    tick.set_expiry(kDb, kKey, now_ms + 100);
  });
  for (const uint64_t later_ms : {60, 200}) {
    a_.clock().set_wall_ms(now_ms + later_ms);
    b_.merge(a_.run([&](Tick& tick) {
      a_.clock().set_wall_ms(now_ms + later_ms - 59);
      add(tick, "n", 1);
    }));
    EXPECT_EQ(shown(b_), shown(a_));
  }
}

// A clock that was an hour ahead has expired it.
TEST_F(CollectionNodes, WhatHasExpiredBeforeItsTimeStaysDead) {
  const uint64_t now_ms = a_.clock().wall_ms();
  for (const bool whole : {true, false}) {
    a_.run([&](Tick& tick) {
      set(tick, "old", "1");
      if (whole) tick.set_expiry(kDb, kKey, now_ms + 60'000);
      if (!whole) expire(tick, "old", now_ms + 60'000);
    });
    a_.clock().set_wall_ms(now_ms + 3'600'000);
    // The key, and the field if it has an expiry of its own.
    a_.run([&](Tick& tick) { EXPECT_EQ(tick.drain_expired(10), whole ? 1u : 2u); });
    a_.clock().set_wall_ms(now_ms + 1000);
    a_.run([](Tick& tick) { tick.put(kDb, "other", RowKind::kString, "x", 0); });
    EXPECT_EQ(shown(a_), "");
    a_.run([](Tick& tick) { set(tick, "new", "1"); });
    EXPECT_EQ(shown(a_), "new=1");
    a_.run([](Tick& tick) { tick.erase(kDb, kKey); });
  }
}

TEST_F(CollectionNodes, ManyDeletionsAtOnceLeaveRoomForOthers) {
  std::vector<std::string> names;
  for (int i = 0; i < 25'000; ++i) names.push_back("member" + std::to_string(100'000 + i));
  const std::vector<std::string_view> members(names.begin(), names.end());
  a_.run([&](Tick& tick) { add_members(tick, kDb, "s", members); });
  a_.run([&](Tick& tick) {
    EXPECT_EQ(remove_elements(tick, kDb, "s", RowKind::kSet, members), members.size());
  });
  for (std::string& name : names) name += "x";
  const std::vector<std::string_view> others(names.begin(), names.end());
  a_.run([&](Tick& tick) { add_members(tick, kDb, "s", others); });
}

TEST_F(CollectionNodes, ARowWhoseHeadIsNewerThanItIsRefused) {
  CollectionHead head;
  head.cleared = {UINT64_MAX - 1, 7};
  std::string row;
  CollectionBuilder().finish(RowKind::kHash, {hlc_stamp(1'600'000'000'000, 0), 9}, head, &row);
  a_.run([&](Tick& tick) {
    const Result<bool> merged = RowMerger(tick).merge_row(testing::row_key(kDb, kKey), row);
    EXPECT_TRUE(merged.status().is(StatusCode::kCorruption));
  });
}

// One node writes, others take over its rows now and then, all or one by one. Whatever it does, they
// have the same then; and who gets an older state again stays as it is.
TEST(CollectionHistory, CopiesOfOneWriterAreLikeIt) {
  const uint64_t seeds = std::getenv("SYNTROPY_SOAK") != nullptr ? 20'000 : 200;
  for (uint64_t seed = 1; seed <= seeds && !::testing::Test::HasFailure(); ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    SeededRandom random(seed);
    MergingNode writer(1000), follower(2000), late(3000);
    std::vector<Change> changes;
    const auto act = [&](Tick& tick) {
      const std::string field(1, static_cast<char>('a' + random.below(4)));
      const std::string counter = "n" + std::to_string(random.below(2));
      const uint64_t soon_ms = writer.clock().wall_ms() + random.below(60);
      const bool is_string = tick.get(kDb, kKey) && tick.get(kDb, kKey)->kind != RowKind::kHash;
      switch (is_string ? 8 : random.below(10)) {
        case 0:
          return remove(tick, field);
        case 1:
          return remove(tick, counter);
        case 2:
        case 3:
          return add(tick, counter, 1);
        case 4:
          return expire(tick, random.one_in(2) ? field : counter, random.one_in(3) ? 0 : soon_ms);
        case 5:
          tick.set_expiry(kDb, kKey, random.one_in(2) ? 0 : soon_ms);
          return;
        case 8:
          tick.erase(kDb, kKey);
          return;
        case 9:
          if (random.one_in(4)) tick.put(kDb, kKey, RowKind::kString, "5", 0);
          return;
        default:
          return set(tick, field, std::to_string(random.below(100)));
      }
    };
    for (int step = 0; step < 60; ++step) {
      for (MergingNode* node : {&writer, &follower, &late}) node->clock().advance_ms(7);
      changes.push_back(writer.run([&](Tick& tick) {
        for (uint64_t i = random.below(3) + 1; i > 0; --i) act(tick);
      }));
      follower.merge(changes.back());
      ASSERT_EQ(follower.rows(), writer.rows()) << "step " << step;
      follower.merge(changes[random.below(changes.size())]);
      ASSERT_EQ(follower.rows(), writer.rows()) << "an old state changed it, step " << step;
      if (random.one_in(8)) {
        late.merge(all_of(writer));
        ASSERT_EQ(shown(late), shown(writer)) << "step " << step;
      }
      if (random.one_in(10)) {
        const HlcStamp newest = writer.keyspace().latest_stamp();
        late.merge(all_of(writer));
        for (MergingNode* node : {&writer, &follower, &late}) {
          node->run([&](Tick& tick) { RowPurger(tick).raise_purge_watermark(newest); });
        }
      }
    }
  }
}

}  // namespace
}  // namespace syntropy
