// Rule 8 of storage/merge/late_writes.h: a primary with an older disk writes to a value whose deletion
// another node has purged.
#include <gtest/gtest.h>

#include <functional>
#include <ranges>
#include <string>

#include "storage/merge/row_purger.h"
#include "storage/merge/set_aside.h"
#include "storage/row/counter.h"
#include "storage/row/score.h"
#include "storage/types/collection_reader.h"
#include "storage/types/list.h"
#include "storage/types/streams/stream.h"
#include "storage/types/string_reader.h"
#include "storage/types/types.h"
#include "tests/storage/merge/merging_node.h"

namespace syntropy {
namespace {

using Body = std::function<void(Tick&)>;

Body set(std::string_view value) {
  return [=](Tick& tick) { tick.put(0, "k", RowKind::kString, value, 0); };
}
Body add(int64_t delta) {
  return [=](Tick& tick) { ASSERT_TRUE(tick.increment(0, "k", delta).ok()); };
}
Body set_range(uint64_t offset, std::string_view bytes) {
  return [=](Tick& tick) { write_range(tick, 0, "k", offset, bytes); };
}
Body add_to_field(std::string_view field, int64_t delta) {
  return [=](Tick& tick) {
    ElementChange change{field, ElementChange::What::kCount, {}, 0, delta};
    tick.change_elements(0, "k", RowKind::kHash, {&change, 1});
  };
}
Body add_member(RowKind kind, std::string_view member) {
  return [=](Tick& tick) {
    const std::string score = has_scores(kind) ? encode_score(1) : "";
    ElementChange change{member, ElementChange::What::kPut, score};
    tick.change_elements(0, "k", kind, {&change, 1});
  };
}
Body push_element(std::string_view element) {
  return [=](Tick& tick) { List(tick, 0, "k").push(ListEnd::kRight, {&element, 1}); };
}
Body add_entry(uint64_t ms, std::string_view field) {
  return [=](Tick& tick) { Stream(tick, 0, "k").add({ms, 0}, {{field, "value"}}); };
}
void expire(Tick& tick) { tick.set_expiry(0, "k", tick.now_ms() + 60'000); }

// The parameter says whether the other node has purged the deletion. The results must not depend on it.
class PurgedDeletionTest : public ::testing::TestWithParam<bool> {
 protected:
  // Both nodes have what `common` writes. The other node deletes it, and later the primary writes.
  std::string write_after_deletion(const Body& common, const Body& at_primary) {
    primary_.merge(other_.run(common));
    other_.clock().advance_ms(1000);
    const testing::Change deletion = other_.run([](Tick& tick) { tick.erase(0, "k"); });
    primary_.clock().advance_ms(2000);
    primary_.run(at_primary);
    if (GetParam()) {
      tell_purges(hlc_stamp(other_.clock().wall_ms() + 1, 0));
    } else {
      LogRecordBuilder record;
      for (const auto& [key, value] : deletion.rows) record.add_row(key, value);
      EXPECT_TRUE(LogApplier(primary_.keyspace()).take_over(*record.take()).ok());
    }
    return state();
  }

  // The other node lacks all rows. It names the parts before their heads.
  void tell_purges(HlcStamp watermark, const SlotRanges& own_slots = SlotRanges::all()) {
    LogRecordBuilder record;
    const testing::Rows rows = primary_.rows();
    for (const auto& [key, value] : rows | std::views::reverse) record.add_purge(watermark, key);
    record.add_purge_watermark(watermark);
    const RowSender sender{.purged_further = true, .own_slots = own_slots};
    EXPECT_TRUE(LogApplier(primary_.keyspace()).take_over(*record.take(), sender).ok());
  }

  // A string without its zero bytes, the fields "a" and "b" of a hash, or the names in another value.
  std::string state() {
    primary_.check_derived();
    std::string text;
    primary_.run([&](Tick& tick) {
      StringReader string(tick, 0, "k");
      if (string.is_other_type() && tick.get(0, "k")->kind != RowKind::kHash) {
        const ValueContent content = export_value(tick, *find_value(tick, 0, "k"));
        for (const ValueElement& element : content.elements) text += element.name;
        for (const StreamContent::Entry& entry : content.stream.entries) text += entry.fields[0];
      } else if (string.is_other_type()) {
        for (const char* name : {"a", "b"}) {
          const auto field = CollectionReader(tick, 0, "k", RowKind::kHash).find(name);
          if (field) text += name + std::to_string(*counter_value(*field));
        }
      } else {
        text = string.all();
        std::erase(text, '\0');
      }
      if (!list_set_aside(tick)->empty()) text += ", set aside";
    });
    return text;
  }

  testing::MergingNode other_{100};
  testing::MergingNode primary_{200};
};

TEST_P(PurgedDeletionTest, CounterStaysWholeAndTheDeletionIsSetAside) {
  EXPECT_EQ(write_after_deletion(set("976"), add(1)), "977, set aside");
}

TEST_P(PurgedDeletionTest, SoDoesACounterThatHasBegunFromNothing) {
  EXPECT_EQ(write_after_deletion(add(7), add(1)), "8, set aside");
}

// To add the two up would bring the deleted 7 back, and hide that there was a deletion.
TEST_P(PurgedDeletionTest, CounterThatHasBegunAgainIsNotAddedToTheDeletedOne) {
  const testing::Change first = testing::MergingNode(300).run(add(7));
  primary_.merge(first);
  other_.merge(first);
  other_.clock().advance_ms(1000);
  other_.run([](Tick& tick) { tick.erase(0, "k"); });
  if (GetParam()) {
    other_.run([&](Tick& tick) {
      const HlcStamp watermark = hlc_stamp(other_.clock().wall_ms() + 1, 0);
      ASSERT_TRUE(*RowPurger(tick).purge_row(testing::row_key(0, "k"), watermark));
      RowPurger(tick).raise_purge_watermark(watermark);
    });
  }
  LogRecordBuilder record;
  for (const auto& [key, value] : other_.run(add(100)).rows) record.add_row(key, value);
  primary_.clock().advance_ms(2000);
  primary_.run(add(1));
  ASSERT_TRUE(LogApplier(primary_.keyspace()).take_over(*record.take()).ok());
  EXPECT_EQ(state(), "8, set aside");
}

TEST_P(PurgedDeletionTest, LongStringKeepsAllItsPieces) {
  const Body common = [](Tick& tick) {
    set_range(1'000'000, "b")(tick);
    set_range(0, "a")(tick);
  };
  EXPECT_EQ(write_after_deletion(common, set_range(2'000'000, "c")), "abc, set aside");
}

TEST_P(PurgedDeletionTest, DeletedElementStaysOut) {
  EXPECT_EQ(write_after_deletion(add_to_field("a", 5), add_to_field("b", 1)), "b1");
}

TEST_P(PurgedDeletionTest, DeletedMemberOfASetStaysOut) {
  EXPECT_EQ(write_after_deletion(add_member(RowKind::kSet, "a"), add_member(RowKind::kSet, "b")),
            "b");
}

TEST_P(PurgedDeletionTest, DeletedMemberOfASortedSetStaysOut) {
  constexpr RowKind kKind = RowKind::kSortedSet;
  EXPECT_EQ(write_after_deletion(add_member(kKind, "a"), add_member(kKind, "b")), "b");
}

TEST_P(PurgedDeletionTest, DeletedElementOfAListStaysOut) {
  EXPECT_EQ(write_after_deletion(push_element("a"), push_element("b")), "b");
}

TEST_P(PurgedDeletionTest, DeletedEntryOfAStreamStaysOut) {
  EXPECT_EQ(write_after_deletion(add_entry(1, "a"), add_entry(2, "b")), "b");
}

TEST_P(PurgedDeletionTest, CounterInAHashStaysWhole) {
  EXPECT_EQ(write_after_deletion(add_to_field("a", 5), add_to_field("a", 1)), "a6");
}

TEST_P(PurgedDeletionTest, ExpiryUndoesNoDeletion) {
  EXPECT_EQ(write_after_deletion(set("v"), expire), "");
}

TEST_P(PurgedDeletionTest, NewValueIsNoConflict) {
  EXPECT_EQ(write_after_deletion(set("old"), set("new")), "new");
}

INSTANTIATE_TEST_SUITE_P(WithAndWithoutTombstone, PurgedDeletionTest, ::testing::Bool());

class PurgedFurtherTest : public PurgedDeletionTest {};

TEST_F(PurgedFurtherTest, CounterThatHasBegunAfterTheDeletionIsNoConflict) {
  other_.run(set("5"));
  primary_.merge(other_.run([](Tick& tick) { tick.erase(0, "k"); }));
  primary_.clock().advance_ms(2000);
  primary_.run(add(1));
  tell_purges(hlc_stamp(other_.clock().wall_ms() + 1, 0));
  EXPECT_EQ(state(), "1");
}

// The primary has lost with its disk how far its clock was ahead.
TEST_F(PurgedFurtherTest, OwnElementBelowTheWatermarkStays) {
  primary_.merge(other_.run(add_to_field("a", 5)));
  primary_.clock().advance_ms(10);
  primary_.run(add_to_field("b", 1));
  tell_purges(hlc_stamp(primary_.clock().wall_ms() + 1000, 0));
  EXPECT_EQ(state(), "b1");
}

// The other node lacks the row because the slot's owner has it. The primary will offer its row to that
// owner, so a new version would erase the owner's later increments, and a clearing its older fields.
class RowOfAnotherShardTest : public PurgedDeletionTest {
 protected:
  void expect_unchanged(const Body& before_watermark, const Body& after_watermark) {
    primary_.merge(other_.run(before_watermark));
    const HlcStamp watermark = hlc_stamp(other_.clock().wall_ms() + 1, 0);
    other_.clock().advance_ms(10);
    primary_.merge(other_.run(after_watermark));
    const testing::Rows rows = primary_.rows();
    tell_purges(watermark, /*own_slots=*/{});
    EXPECT_EQ(primary_.rows(), rows);
  }
};

TEST_F(RowOfAnotherShardTest, CounterKeepsItsVersion) { expect_unchanged(set("67"), add(-1)); }

TEST_F(RowOfAnotherShardTest, HashKeepsItsOldFields) {
  expect_unchanged(add_to_field("a", 5), add_to_field("b", 1));
}

TEST_F(PurgedFurtherTest, ElementAboveTheWatermarkStays) {
  primary_.merge(other_.run(add_to_field("a", 5)));
  const HlcStamp watermark = hlc_stamp(other_.clock().wall_ms() + 1, 0);
  other_.clock().advance_ms(10);
  primary_.merge(other_.run(add_to_field("b", 1)));
  tell_purges(watermark);
  EXPECT_EQ(state(), "b1");
}

}  // namespace
}  // namespace syntropy
