// Values in parts: against a model on one node, and what two nodes make of them.
#include <gtest/gtest.h>

#include <cstdlib>
#include <map>
#include <set>
#include <string>

#include "storage/merge/moves/restamp.h"
#include "storage/merge/row_purger.h"
#include "storage/row/long_string.h"
#include "storage/types/collection_reader.h"
#include "storage/types/hash.h"
#include "storage/types/set.h"
#include "storage/types/string_reader.h"
#include "storage/upkeep/derived_records.h"
#include "storage/upkeep/part_sweeper.h"
#include "tests/storage/merge/merging_node.h"
#include "tests/support/linked_in_memory.h"

namespace syntropy {
namespace {

using testing::Change;
using testing::MergingNode;
using Fields = std::map<std::string, std::string>;

constexpr PartLimits kTiny{.elements = 3,
                           .collection_bytes = 1000,
                           .wide_elements = 0,
                           .changed_string_bytes = 100,
                           .string_bytes = 200};

void put_fields(Tick& tick, int from, int to, uint64_t expires_at_ms = 0) {
  for (int i = from; i < to; ++i) {
    const std::string name = std::to_string(i);
    ElementChange change{name, ElementChange::What::kPut, "v", expires_at_ms};
    tick.change_elements(0, "k", RowKind::kHash, {&change, 1});
  }
}

void drop_fields(Tick& tick, int from, int to) {
  for (int i = from; i < to; ++i) {
    const std::string name = std::to_string(i);
    const std::string_view view = name;
    remove_elements(tick, 0, "k", RowKind::kHash, {&view, 1});
  }
}

Fields fields_in(Tick& tick) {
  Fields fields;
  DigitsBuffer digits;
  const CollectionReader hash(tick, 0, "k", RowKind::kHash);
  hash.for_each([&](std::string_view name, const RowView& row) {
    fields.emplace(name, string_value(row, &digits));
  });
  EXPECT_EQ(hash.size(), fields.size());
  return fields;
}

Fields fields_of(MergingNode& node) {
  Fields fields;
  node.run([&](Tick& tick) { fields = fields_in(tick); });
  return fields;
}

std::string text_of(MergingNode& node) {
  std::string text;
  node.run([&](Tick& tick) { text = StringReader(tick, 0, "k").all(); });
  return text;
}

void exchange(MergingNode& a, MergingNode& b) {
  a.merge({b.rows(), b.flushes()});
  b.merge({a.rows(), a.flushes()});
  EXPECT_TRUE(a.standing_rows() == b.standing_rows());
  a.check_derived();
  b.check_derived();
}

/// One pass of whatever removes dead rows from such a store.
void tidy_up(MergingNode& node) {
  Keyspace& keyspace = node.keyspace();
  PartSweeper sweeper(keyspace);
  while (*sweeper.step()) {
  }
  if (keyspace.covers_dead_rows()) {
    keyspace.refresh_clock();
    const HlcStamp now = keyspace.freeze({}).clock;
    const Result<PurgeScan> dead = scan_purgeable(keyspace, 0, kSlotCount - 1, now, {}, UINT64_MAX);
    ASSERT_TRUE(purge_rows(keyspace, now, dead->rows).ok());
  }
  node.compact();
}

// One key, which is a hash, a string or nothing.
class OneKey {
 public:
  explicit OneKey(uint64_t seed) : random_(seed), node_(1000, kTiny, seed % 2 == 0) {
    node_.engine().set_cold(true);
  }

  void step() {
    node_.clock().advance_ms(random_.below(30));
    const uint64_t now = node_.clock().wall_ms();
    std::erase_if(is_.fields,
                  [&](const auto& field) { return field.second != 0 && field.second <= now; });
    if (is_.expires_at_ms != 0 && is_.expires_at_ms <= now) is_ = {};
    node_.check_derived();
    if (random_.one_in(3)) {
      node_.keyspace().set_row_cache_bytes(0);
      node_.keyspace().set_row_cache_bytes(size_t{64} << 20);
      const std::string head = testing::row_key(0, "k");
      const std::string summary = part_record_key(kPartSummaryPrefix, head, RowKind::kHash);
      ASSERT_TRUE(node_.keyspace().fetch({head, random_.one_in(2) ? summary : head}).ok());
    }
    node_.run([&](Tick& tick) {
      for (uint64_t i = random_.below(4); i > 0; --i) {
        if (is_.fields.empty() && is_.text.empty()) is_ = {};
        const Model before = is_;
        // Every other command finds only what is cached, as on an I/O thread.
        tick.begin_command(now, i % 2 == 0 ? ReadTier::kMemory : ReadTier::kDisk);
        command(tick);
        if (!tick.misses().empty() || random_.one_in(6)) {
          tick.rollback_command();
          is_ = before;
        }
        tick.begin_command(now, ReadTier::kDisk);
        compare(tick);
      }
    });
    upkeep();
    node_.run([&](Tick& tick) { compare(tick); });
    node_.check_derived();
    EXPECT_EQ(node_.keyspace().key_count(0), is_.fields.empty() && is_.text.empty() ? 0u : 1u);
  }

  /// Nothing stays of a deleted value.
  void finish() {
    node_.run([](Tick& tick) { tick.erase(0, "k"); });
    node_.clock().advance_ms(60'000);
    node_.check_derived();
    tidy_up(node_);
    EXPECT_EQ(testing::scan(node_.engine(), kPartRecordsBegin, kPartWatermarkKey).size(), 0u);
    for (const auto& [key, value] : node_.rows()) EXPECT_FALSE(has_subkey(key));
  }

 private:
  struct Model {
    std::map<std::string, uint64_t> fields;  // with their expiry
    std::string text;
    uint64_t expires_at_ms = 0;
  };

  void command(Tick& tick) {
    const uint64_t what = random_.below(20);
    const uint64_t soon = tick.now_ms() + 1 + random_.below(200);
    const int from = static_cast<int>(random_.below(60));
    const int to = from + 1 + static_cast<int>(random_.below(random_.one_in(2) ? 3 : 60));
    const std::string bytes(1 + random_.below(2 * kPieceBytes), static_cast<char>('a' + from));
    if (what < 3) {
      what == 0 ? tick.flush_db(0) : void(tick.erase(0, "k"));
      is_ = {};
    } else if (what == 3) {
      if (tick.set_expiry(0, "k", soon)) is_.expires_at_ms = soon;
    } else if (what == 4) {
      tick.put(0, "k", RowKind::kString, bytes, 0);
      is_ = {{}, bytes, 0};
    } else if (!is_.text.empty()) {
      const size_t offset = random_.below(5 * kPieceBytes);
      write_range(tick, 0, "k", offset, bytes);
      is_.text.resize(std::max(is_.text.size(), offset + bytes.size()));
      is_.text.replace(offset, bytes.size(), bytes);
    } else if (what < 10) {
      drop_fields(tick, from, to);
      for (int i = from; i < to; ++i) is_.fields.erase(std::to_string(i));
    } else {
      put_fields(tick, from, to, what < 14 ? soon : 0);
      for (int i = from; i < to; ++i) is_.fields[std::to_string(i)] = what < 14 ? soon : 0;
    }
  }

  void compare(Tick& tick) {
    Fields expected;
    for (const auto& [name, expiry] : is_.fields) expected[name] = "v";
    EXPECT_EQ(fields_in(tick), expected);
    EXPECT_TRUE(StringReader(tick, 0, "k").all() == is_.text);

    EXPECT_TRUE(tick.error().ok()) << tick.error().message();
  }

  void upkeep() {
    if (random_.one_in(10)) tidy_up(node_);
    if (random_.one_in(4)) node_.compact();
    if (!random_.one_in(4)) return;
    ASSERT_TRUE(node_.engine().sync().ok());
    node_.lose_power();
  }

  SeededRandom random_;
  MergingNode node_;
  Model is_;
};

TEST(Parts, AKeyIsWhatAModelSaysThroughRollbacksRestartsAndPurges) {
  const uint64_t seeds = std::getenv("SYNTROPY_SOAK") != nullptr ? 2000 : 60;
  for (uint64_t seed = 1; seed <= seeds && !HasFailure(); ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    OneKey run(seed);
    for (int step = 0; step < 60 && !HasFailure(); ++step) run.step();
    run.finish();
  }
}

class PartsOfTwo : public ::testing::Test {
 protected:
  template <class Body>
  Change later(MergingNode& node, const Body& body) {
    a_.clock().advance_ms(10);
    b_.clock().advance_ms(10);
    return node.run(body);
  }
  Change fill(MergingNode& node, int from, int to) {
    return later(node, [&](Tick& tick) { put_fields(tick, from, to); });
  }
  Change set_text(MergingNode& node, char letter) {
    return later(node, [&](Tick& tick) {
      tick.put(0, "k", RowKind::kString, std::string(kLength, letter), 0);
    });
  }
  // Only sites keep tombstones of elements.
  void link() {
    testing::link_in_memory(a_.keyspace());
    testing::link_in_memory(b_.keyspace());
  }
  static Change heads_of(Change change) {
    std::erase_if(change.rows, [](const auto& row) { return has_subkey(row.first); });
    return change;
  }

  static constexpr size_t kLength = 3 * kPieceBytes;
  MergingNode a_{1000, kTiny}, b_{2000, kTiny};
};

TEST_F(PartsOfTwo, AChangeWritesOnePartAndTheHeadAndADeletionTheHeadAlone) {
  fill(a_, 0, 500);
  EXPECT_EQ(fill(a_, 7, 8).rows.size(), 2u);
  EXPECT_EQ(a_.run([](Tick& tick) { tick.erase(0, "k"); }).rows.size(), 1u);
  EXPECT_EQ(a_.run([](Tick& tick) { write_range(tick, 0, "k", 500'000'000, "x"); }).rows.size(),
            2u);
}

TEST_F(PartsOfTwo, AScanShowsWhatStaysOnceWhileTheHashGrowsAndShrinks) {
  fill(a_, 0, 300);
  std::multiset<std::string> seen;
  uint64_t cursor = 0;
  for (int step = 0; step == 0 || cursor != 0; ++step) {
    a_.run([&](Tick& tick) {
      cursor =
          CollectionReader(tick, 0, "k", RowKind::kHash)
              .scan(cursor, 20, [&](std::string_view name, const RowView&) { seen.emplace(name); });
      step % 2 == 0 ? put_fields(tick, 300, 1500) : drop_fields(tick, 300, 1500);
    });
  }
  for (int i = 0; i < 300; ++i) EXPECT_EQ(seen.count(std::to_string(i)), 1u) << i;
}

TEST_F(PartsOfTwo, EachElementIsDrawnAboutAsOftenAsAnyOther) {
  fill(a_, 0, 140);
  std::map<std::string, int> drawn;
  SeededRandom random(1);
  a_.run([&](Tick& tick) {
    const CollectionReader hash(tick, 0, "k", RowKind::kHash);
    for (int i = 0; i < 140 * 400; ++i) ++drawn[hash.sample(1, random).at(0).name];
  });
  EXPECT_EQ(drawn.size(), 140u);
  for (const auto& [name, times] : drawn) EXPECT_NEAR(times, 400, 90) << name;
}

TEST_F(PartsOfTwo, AHashThatEachSiteHasHalfEmptiedIsNoKey) {
  link();
  b_.merge(fill(a_, 0, 20));
  later(a_, [](Tick& tick) { drop_fields(tick, 0, 10); });
  later(b_, [](Tick& tick) { drop_fields(tick, 10, 20); });
  exchange(a_, b_);
  EXPECT_EQ(a_.keyspace().key_count(0), 0u);
}

TEST_F(PartsOfTwo, WhatWasWrittenAfterAFlushElsewhereStaysAlone) {
  b_.merge(fill(a_, 0, 50));
  later(a_, [](Tick& tick) { tick.flush_db(0); });
  fill(b_, 45, 55);
  exchange(a_, b_);
  EXPECT_EQ(fields_of(a_).size(), 10u);
  EXPECT_EQ(fields_of(b_).size(), 10u);
}

TEST_F(PartsOfTwo, ManyDeletionsMakeNoRowLongAndAllWinOverEarlierWrites) {
  fill(b_, 0, 1);
  for (int i = 0; i < 200; ++i) {
    fill(a_, i, i + 1);
    later(a_, [&](Tick& tick) { drop_fields(tick, i, i + 1); });
  }
  for (const auto& [key, value] : a_.rows()) EXPECT_LT(value.size(), 200u);
  exchange(a_, b_);
  EXPECT_EQ(fields_of(b_), Fields());
}

TEST_F(PartsOfTwo, AHeadThatComesWithoutItsPartsCostsNoElement) {
  b_.merge(fill(a_, 0, 3));
  b_.merge(heads_of(fill(a_, 3, 10)));
  EXPECT_EQ(fields_of(b_).size(), 3u);
}

TEST_F(PartsOfTwo, IncrementsAddUpThoughOneSideHasSpreadTheHash) {
  b_.merge(fill(a_, 0, 1));
  tidy_up(a_);
  tidy_up(b_);
  fill(a_, 1, 10);
  for (MergingNode* node : {&a_, &b_}) {
    later(*node, [](Tick& tick) { ASSERT_TRUE(increment_field(tick, 0, "k", "n", 2).ok()); });
  }
  exchange(a_, b_);
  EXPECT_EQ(fields_of(b_)["n"], "4");
}

TEST_F(PartsOfTwo, ANodeThatHasNotHeardOfTheSpreadingPurgesNoPart) {
  link();
  fill(a_, 0, 3);
  later(a_, [](Tick& tick) { drop_fields(tick, 0, 1); });
  const HlcStamp watermark = a_.keyspace().latest_stamp();
  const Change spread = fill(a_, 3, 10);
  a_.run([&](Tick& tick) {
    for (const auto& [key, value] : spread.rows)
      EXPECT_FALSE(*RowPurger(tick).purge_row(key, watermark));
  });
}

TEST_F(PartsOfTwo, ADeletedElementStaysUntilAllHaveHeardOfTheSpreading) {
  link();
  fill(a_, 0, 3);
  b_.merge(later(a_, [](Tick& tick) { drop_fields(tick, 0, 1); }));
  const HlcStamp proved = a_.keyspace().latest_stamp();
  fill(a_, 3, 10);
  testing::link_in_memory(a_.keyspace(), proved);
  EXPECT_TRUE(scan_purgeable(a_.keyspace(), 0, kSlotCount - 1, proved, {}, 100)->rows.empty());
  b_.merge({a_.rows(), {}});
  EXPECT_TRUE(a_.rows() == b_.rows());
}

TEST_F(PartsOfTwo, ARowFromAnOlderDiskBringsNoPurgedElementBack) {
  link();
  b_.merge(fill(a_, 0, 2));
  fill(a_, 2, 10);
  later(a_, [](Tick& tick) { drop_fields(tick, 0, 1); });
  testing::link_in_memory(a_.keyspace(), a_.keyspace().latest_stamp());
  const size_t rows = a_.rows().size();
  tidy_up(a_);
  ASSERT_EQ(a_.rows().size(), rows - 1) << "the tombstone is purged";
  fill(b_, 20, 21);
  exchange(b_, a_);
  EXPECT_FALSE(fields_of(b_).contains("0"));
  EXPECT_EQ(fields_of(b_).size(), 10u);
}

TEST_F(PartsOfTwo, ARowThatComesLateBringsNoForgottenElementBack) {
  b_.merge(fill(a_, 0, 2));
  later(a_, [](Tick& tick) { drop_fields(tick, 0, 1); });
  const Change late = fill(b_, 1, 2);
  a_.merge(late);
  tidy_up(a_);
  fill(a_, 2, 10);
  a_.merge(late);
  EXPECT_FALSE(fields_of(a_).contains("0"));
}

TEST_F(PartsOfTwo, ATombstoneStaysUntilThePartsThatItKillsAreGone) {
  fill(a_, 0, 10);
  a_.run([](Tick& tick) { tick.erase(0, "k"); });
  tidy_up(a_);
  EXPECT_EQ(a_.rows().size(), 1u);
  tidy_up(a_);
  EXPECT_EQ(a_.rows().size(), 0u);
}

TEST_F(PartsOfTwo, RestampedValuesSurviveTheFlushOfWhoGetsThem) {
  fill(a_, 0, 1000);
  a_.run([](Tick& tick) { write_range(tick, 0, "text", kLength, "x"); });
  const HlcStamp flushed = later(b_, [](Tick& tick) { tick.flush_db(0); }).flushes[0];
  const Result<PurgeScan> old =
      scan_rows(a_.keyspace(), 0, kSlotCount - 1, flushed, {}, UINT64_MAX);
  ASSERT_TRUE(restamp_rows(a_.keyspace(), old->rows, flushed).ok());
  b_.merge({a_.rows(), {}});
  EXPECT_TRUE(a_.rows() == b_.rows());
  EXPECT_EQ(fields_of(b_).size(), 1000u);
  a_.check_derived();
}

TEST_F(PartsOfTwo, FieldsThatAFastClockHasDrainedReturnWithTheRightTime) {
  const uint64_t now = a_.clock().wall_ms();
  a_.run([&](Tick& tick) { put_fields(tick, 0, 10, now + 1000); });
  fill(a_, 10, 11);
  a_.clock().set_wall_ms(now + 5000);
  EXPECT_EQ(fields_of(a_).size(), 1u) << "before they are drained";
  a_.check_derived();
  a_.clock().set_wall_ms(now);
  a_.check_derived();
  EXPECT_EQ(fields_of(a_).size(), 11u);
}

TEST_F(PartsOfTwo, ChangesOfDifferentPiecesBothStayAndTwoValuesNeverMix) {
  b_.merge(set_text(a_, '-'));
  later(a_, [](Tick& tick) { write_range(tick, 0, "k", kLength, "a"); });
  later(b_, [](Tick& tick) { write_range(tick, 0, "k", 0, "!"); });
  exchange(a_, b_);
  EXPECT_TRUE(text_of(a_) == "!" + std::string(kLength - 1, '-') + "a");
  set_text(a_, '+');
  later(b_, [](Tick& tick) { write_range(tick, 0, "k", 1, "b"); });
  exchange(a_, b_);
  EXPECT_TRUE(text_of(b_) == std::string(kLength, '+'));
}

TEST_F(PartsOfTwo, AStringWhosePiecesHaveNotComeIsNotShown) {
  b_.merge(set_text(a_, '-'));
  b_.merge(heads_of(set_text(a_, '+')));
  Tick tick(b_.keyspace());
  tick.begin_command(b_.clock().wall_ms(), ReadTier::kDisk);
  StringReader(tick, 0, "k").all();
  EXPECT_TRUE(tick.error().is(StatusCode::kUnavailable));
}

TEST_F(PartsOfTwo, ALongReadSeesOneMomentAndLetsWritersGoOn) {
  fill(a_, 0, 9000);
  Tick tick(a_.keyspace());
  tick.begin_command(a_.clock().wall_ms(), ReadTier::kMemory);
  size_t seen = 0;
  const auto visit = [&](std::string_view, const RowView&) {
    if (seen++ == 0) a_.run([](Tick& other) { drop_fields(other, 0, 100); });
  };
  CollectionReader(tick, 0, "k", RowKind::kHash).for_each(visit);
  EXPECT_TRUE(tick.long_command().is_too_long());
  tick.begin_command(a_.clock().wall_ms(), ReadTier::kDisk);
  CollectionReader(tick, 0, "k", RowKind::kHash).for_each(visit);
  EXPECT_EQ(seen, 9000u);
}

TEST_F(PartsOfTwo, ALostPartIsNamedAndTheRecordsCanBeMadeAnew) {
  fill(a_, 0, 50);
  const auto batch = a_.engine().new_batch();
  batch->erase(PartOwner{0, "k", RowKind::kHash}.part_key("7"));
  ASSERT_TRUE(a_.engine().write(*batch).ok());
  std::string told;
  const auto tell = [&](const PartOwner& owner, const std::string& what) {
    told = std::string(owner.key) + ": " + what;
  };
  ASSERT_TRUE(check_parts(a_.keyspace().coverage(), 0, kSlotCount - 1, tell).ok());
  EXPECT_EQ(told, "k: 50 elements are counted, 49 are there");
  ASSERT_TRUE(make_derived_records(a_.engine(), a_.clock().wall_ms(), 0, {}).ok());
  ASSERT_TRUE(a_.engine().sync().ok());
  a_.lose_power();
  a_.check_derived();
  EXPECT_EQ(fields_of(a_).size(), 49u);
}

TEST(Parts, ARepairBringsBackWhatAStoreWithoutPeersHasDeleted) {
  MergingNode node(1000, kTiny, /*is_site=*/false);
  const Change all = node.run([](Tick& tick) { put_fields(tick, 0, 50); });
  node.run([](Tick& tick) { tick.erase(0, "k"); });
  node.run([&](Tick& tick) {
    for (const auto& [key, value] : all.rows) {
      ASSERT_TRUE(RowMerger(tick).merge_row(key, value, RowMerger::Deletions::kForgotten).ok());
    }
  });
  tidy_up(node);
  node.check_derived();
  EXPECT_EQ(fields_of(node).size(), 50u);
}

}  // namespace
}  // namespace syntropy
