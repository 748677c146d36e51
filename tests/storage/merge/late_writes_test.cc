#include "storage/merge/late_writes.h"

#include <gtest/gtest.h>

#include <functional>
#include <string>

#include "storage/merge/row_purger.h"
#include "storage/row/counter.h"
#include "storage/types/collection_reader.h"
#include "tests/storage/merge/merging_node.h"

namespace syntropy {
namespace {

// The parameter says whether hashes are in parts.
class LateWritesTest : public ::testing::TestWithParam<bool> {
 protected:
  using Body = std::function<void(Tick&)>;

  // The three run a second after each other. Then the old primary hands its rows over.
  void write_apart(const Body& common, const Body& at_old, const Body& at_new) {
    new_.merge(old_.run(common));
    parted_at_ = old_.keyspace().shared().versions.highest();
    old_.clock().advance_ms(1000);
    const testing::Change late = old_.run(at_old);
    new_.clock().advance_ms(2000);
    new_.run(at_new);
    LogRecordBuilder record;
    for (const auto& [db, stamp] : late.flushes) record.add_flush(db, stamp);
    for (const auto& [key, value] : late.rows) record.add_row(key, value);
    const RowSender sender{.parted_at = has_common_log_ ? parted_at_ : 0, .own_slots = own_slots_};
    ASSERT_TRUE(LogApplier(new_.keyspace()).take_over(*record.take(), sender).ok());
    new_.check_derived();
    old_.merge({new_.rows(), new_.flushes()});
    EXPECT_EQ(old_.standing_rows(), new_.standing_rows());
  }

  // Adds to the counter "n", and to a field of the hash "h".
  static Body add(int64_t delta, std::string_view field = "n") {
    return [=](Tick& tick) {
      ASSERT_TRUE(tick.increment(0, "n", delta).ok());
      const std::string fill(GetParam() ? 20'000 : 1, 'x');
      ElementChange changes[] = {{field, ElementChange::What::kCount, {}, 0, delta},
                                 {"fill", ElementChange::What::kPut, fill}};
      tick.change_elements(0, "h", RowKind::kHash, changes);
    };
  }
  static Body expire(uint64_t in_ms) {
    return [=](Tick& tick) {
      for (const char* key : {"n", "h"})
        tick.set_expiry(0, key, in_ms == 0 ? 0 : tick.now_ms() + in_ms);
    };
  }
  static Body set(std::string_view value) {
    return [=](Tick& tick) { tick.put(0, "n", RowKind::kString, value, 0); };
  }

  // The counter and the fields "n" and "m". "-": absent. "~": its key expires.
  std::string state() {
    std::string text;
    new_.run([&](Tick& tick) {
      const auto show = [&](const char* key, const std::optional<RowView>& row) {
        text += row ? std::to_string(*counter_value(*row)) : "-";
        text += row && tick.get(0, key)->expires_at_ms != 0 ? "~ " : " ";
      };
      show("n", tick.get(0, "n"));
      for (const char* field : {"n", "m"})
        show("h", CollectionReader(tick, 0, "h", RowKind::kHash).find(field));
      if (!list_set_aside(tick)->empty()) text += "set aside";
    });
    return text;
  }

  // The sums of the counters that are set aside.
  std::string counters_set_aside() {
    std::string text;
    new_.run([&](Tick& tick) {
      const SetAsideEntry entry = *read_set_aside(tick, list_set_aside(tick)->at(0).id);
      for (const auto& [key, value] : entry.rows) {
        const RowView row = *decode_row(value);
        if (row.kind == RowKind::kCounter) text += std::to_string(*counter_value(row)) + " ";
      }
    });
    return text;
  }

  testing::MergingNode old_{100};
  testing::MergingNode new_{200};
  HlcStamp parted_at_ = 0;
  bool has_common_log_ = true;
  SlotRanges own_slots_ = SlotRanges::all();
};

TEST_P(LateWritesTest, CountersThatBeganAfterDifferentPurgesAddUp) {
  write_apart([](Tick& tick) { tick.put(0, "other", RowKind::kString, "", 0); },
              [this](Tick& tick) {
                RowPurger(tick).raise_purge_watermark(parted_at_);
                add(7)(tick);
              },
              add(1000));
  EXPECT_EQ(state(), "1007 1007 - ");
}

// The new primary was promoted while it copied rows, so its log doesn't tell when the two have parted.
TEST_P(LateWritesTest, CounterThatBeganAfterAnEarlierPurgeIsSetAsideWithoutACommonLog) {
  has_common_log_ = false;
  write_apart([](Tick& tick) { tick.put(0, "other", RowKind::kString, "", 0); }, add(7),
              [this](Tick& tick) {
                RowPurger(tick).raise_purge_watermark(parted_at_);
                add(1000)(tick);
              });
  ASSERT_TRUE(state().ends_with("set aside")) << state();
  EXPECT_TRUE(counters_set_aside().starts_with("7 "));
}

TEST_P(LateWritesTest, CounterThatWasAddedUpIsNotSetAsideWhenAReplicaOffersItAgain) {
  has_common_log_ = false;
  testing::Change stale;
  write_apart([](Tick& tick) { tick.put(0, "other", RowKind::kString, "", 0); },
              [&, this](Tick& tick) {
                RowPurger(tick).raise_purge_watermark(parted_at_);
                add(7)(tick);
                new_.clock().advance_ms(1000);
                stale = new_.run([](Tick& at_new) { (void)at_new.increment(0, "n", 1); });
              },
              add(1000));
  LogRecordBuilder record;
  for (const auto& [key, value] : stale.rows) record.add_row(key, value);
  ASSERT_TRUE(LogApplier(new_.keyspace()).take_over(*record.take(), {}).ok());
  EXPECT_EQ(state(), "1008 1007 - ");
}

TEST_P(LateWritesTest, OlderDeletionErasesNoIncrements) {
  write_apart(
      add(5), [](Tick& tick) { tick.erase(0, "n") && tick.erase(0, "h"); }, add(300));
  EXPECT_EQ(state(), "305 305 - set aside");
}

TEST_P(LateWritesTest, OlderFlushErasesNoIncrements) {
  write_apart(
      add(5, "m"), [](Tick& tick) { tick.flush_db(0); }, add(300));
  EXPECT_EQ(state(), "305 300 - ");
}

// A value that was written anew would erase the later writes of the slot's owner.
TEST_P(LateWritesTest, CountersOfAnotherShardLoseAgainstAnOlderDeletion) {
  own_slots_.clear();
  write_apart(
      add(5), [](Tick& tick) { tick.erase(0, "n") && tick.erase(0, "h"); }, add(300));
  EXPECT_EQ(state(), "- - - set aside");
  EXPECT_EQ(counters_set_aside(), "305 305 ");
}

TEST_P(LateWritesTest, CountersOfAnotherShardLoseAgainstAnOlderValue) {
  own_slots_.clear();
  const Body replace = [](Tick& tick) {
    set("1")(tick);
    ElementChange put{"n", ElementChange::What::kPut, "1"};
    tick.change_elements(0, "h", RowKind::kHash, {&put, 1});
  };
  write_apart(add(5), replace, add(300));
  EXPECT_EQ(state(), "1 1 - set aside");
  EXPECT_EQ(counters_set_aside(), "305 305 ");
}

TEST_P(LateWritesTest, CountersOfAnotherShardAreNotWrittenAnewForAFlush) {
  own_slots_.clear();
  write_apart(
      add(5), [](Tick& tick) { tick.flush_db(0); }, add(300));
  EXPECT_EQ(state(), "- - - ");
}

TEST_P(LateWritesTest, ExpiryThatHasPassedTakesNoLaterWrite) {
  write_apart(add(5), expire(500), add(1, "m"));
  EXPECT_EQ(state(), "6 - 1 set aside");
}

TEST_P(LateWritesTest, WriteUndoesNoExpiry) {
  write_apart(add(5), expire(5000), [this](Tick& tick) {
    new_.keyspace().expect_unheard();
    add(1, "m")(tick);
  });
  EXPECT_EQ(state(), "6~ 5~ 1~ ");
}

TEST_P(LateWritesTest, ExpiryUndoesNoDeletion) {
  write_apart(
      set("1"), [](Tick& tick) { tick.erase(0, "n"); }, expire(5000));
  EXPECT_EQ(state(), "- - - ");
}

TEST_P(LateWritesTest, ExpiryAppliesToTheValueThatWasSetBefore) {
  write_apart(set("1"), set("2"), expire(5000));
  EXPECT_EQ(state(), "2~ - - ");
}

TEST_P(LateWritesTest, WriteThatLosesIsSetAside) {
  write_apart(set("1"), set("2"), set("3"));
  EXPECT_EQ(state(), "3 - - set aside");
}

// Otherwise the increment would count as the later one.
TEST_P(LateWritesTest, DeletionIsStampedAboveAnIncrementFromAClockFarAhead) {
  old_.clock().advance_ms(3'600'000);
  new_.merge(old_.run(add(1)));
  const std::string key = testing::row_key(0, "n");
  const HlcStamp increment = *newest_stamp_of(*decode_row(new_.rows()[key]));
  new_.run([](Tick& tick) { tick.erase(0, "n"); });
  EXPECT_GT(decode_row(new_.rows()[key])->version.stamp, increment);
}

INSTANTIATE_TEST_SUITE_P(SmallAndLarge, LateWritesTest, ::testing::Bool());

// Two primaries have dealt with the transactions of one lineage, each up to another offset.
TEST(ResolvedOffsetTest, NeverFallsWhicheverRowIsNewer) {
  const LineageId lineage = *LineageId::from_bytes(std::string(LineageId::kBytes, 'x'));
  const auto resolve = [&](uint64_t offset) {
    return [=](Tick& tick) { ASSERT_TRUE(raise_resolved_offset(tick, lineage, offset).ok()); };
  };
  for (const bool is_old_ahead : {false, true}) {
    for (const bool has_old_more : {false, true}) {
      testing::MergingNode old_primary(100);
      testing::MergingNode primary(200);
      (is_old_ahead ? old_primary : primary).clock().advance_ms(1000);
      old_primary.run(resolve(has_old_more ? 9 : 5));
      primary.run(resolve(has_old_more ? 5 : 9));
      LogRecordBuilder record;
      for (const auto& [key, value] : old_primary.rows()) record.add_row(key, value);
      ASSERT_TRUE(LogApplier(primary.keyspace()).take_over(*record.take(), {.parted_at = 1}).ok());
      old_primary.merge({primary.rows(), {}});
      EXPECT_EQ(old_primary.rows(), primary.rows());
      primary.run([&](Tick& tick) {
        EXPECT_EQ(*read_resolved_offset(tick, lineage), 9u) << is_old_ahead << has_old_more;
        EXPECT_TRUE(list_set_aside(tick)->empty());
      });
    }
  }
}

// The old primary was forgotten, and the new one has purged beyond its last writes to the hash "h".
class OutdatedCollectionTest : public ::testing::Test {
 protected:
  using What = ElementChange::What;

  static testing::Change change(testing::MergingNode& node, std::string_view field, What what) {
    node.clock().advance_ms(10);
    return node.run([&](Tick& tick) {
      ElementChange one{field, what, what == What::kPut ? "v" : ""};
      tick.change_elements(0, "h", RowKind::kHash, {&one, 1});
    });
  }
  void SetUp() override {
    change(old_, "a", What::kPut);
    new_.merge(change(old_, "b", What::kPut));
    new_.clock().advance_ms(1000);
  }
  void purge() {
    new_.run([&](Tick& tick) {
      RowPurger(tick).raise_purge_watermark(hlc_stamp(new_.clock().wall_ms(), 0));
    });
  }
  // Returns the fields that both nodes then have.
  std::string hand_over(const SlotRanges& own_slots = SlotRanges::all()) {
    LogRecordBuilder record;
    for (const auto& [key, value] : old_.rows()) record.add_row(key, value);
    EXPECT_TRUE(
        LogApplier(new_.keyspace()).take_over(*record.take(), {.own_slots = own_slots}).ok());
    old_.merge({new_.rows(), {}});
    EXPECT_EQ(old_.rows(), new_.rows());
    std::string fields;
    new_.run([&](Tick& tick) {
      for (const char* field : {"a", "b", "c", "d"}) {
        if (CollectionReader(tick, 0, "h", RowKind::kHash).find(field)) fields += field;
      }
    });
    return fields;
  }

  testing::MergingNode old_{100};
  testing::MergingNode new_{200};
};

TEST_F(OutdatedCollectionTest, ElementThatIsMissingHereStaysOut) {
  change(old_, "c", What::kPut);
  purge();
  EXPECT_EQ(hand_over(), "ab");
}

// The row will be offered to the slot's owner, which would drop the element too.
TEST_F(OutdatedCollectionTest, ElementOfAnotherShardIsNotTakenForPurged) {
  change(old_, "c", What::kPut);
  purge();
  EXPECT_EQ(hand_over({}), "abc");
}

TEST_F(OutdatedCollectionTest, RemovalOfAnElementThatIsHereCounts) {
  change(old_, "a", What::kRemove);
  purge();
  change(new_, "d", What::kPut);
  EXPECT_EQ(hand_over(), "bd");
}

}  // namespace
}  // namespace syntropy
