// The trees of a standalone node whose rows change again and again within a segment of the log.
#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <vector>

#include "server/cluster/trees/tree_verifier.h"
#include "storage/base/random.h"
#include "storage/keyspace/libraries.h"
#include "storage/row/local_keys.h"
#include "storage/types/hash.h"
#include "tests/server/cluster/trees/tree_node.h"
#include "tests/support/soak.h"

namespace syntropy::testing {
namespace {

class LoggedTrees : public ::testing::Test {
 protected:
  static std::string key_of(uint64_t number) { return "{tag}" + std::to_string(number); }
  static std::string row_key_of(uint64_t number) {
    std::string row_key;
    encode_row_key(0, key_of(number), {}, &row_key);
    return row_key;
  }

  void put_long(uint64_t number) { node_.put(key_of(number), std::string(3000, 'v')); }
  // A change of a few bytes.
  bool renew(uint64_t number) {
    node_.clock().advance_ms(1);
    const uint64_t at_ms = node_.clock().wall_ms() + 500;
    return node_.run([&](Tick& tick) { tick.set_expiry(0, key_of(number), at_ms); });
  }
  void put_large_hash(uint16_t db, const std::string& key) {
    EXPECT_TRUE(node_.run([&](Tick& tick) {
      for (int i = 0; i < 1100; ++i) add_field(tick, db, key, std::to_string(i), "v");
    }));
  }
  void flush_all() {
    EXPECT_TRUE(node_.run([](Tick& tick) {
      for (uint16_t db = 0; db < 4; ++db) tick.flush_db(db);
    }));
  }
  void write_back() { ASSERT_TRUE(node_.engine().flush().ok()); }
  uint64_t log_end() { return node_.engine().log()->state().end; }
  int64_t slots_with_index() {
    return std::ranges::count_if(node_.trees().freeze(SlotRanges::all(), {})->index_sums,
                                 [](uint64_t sum) { return sum != 0; });
  }
  void expect_ready(uint64_t rows) {
    EXPECT_EQ(node_.trees().stats().stale_slots, 0U);
    EXPECT_EQ(node_.trees().stats().rows, rows);
    EXPECT_EQ(node_.expect_right(), rows);
  }
  /// Leaves row 0 with a patch chain whose base is gone.
  void lose_base_of_chain() {
    node_.set_buffer_bytes(256 << 10);
    put_long(0);
    write_back();
    node_.put("ballast", std::string(135'000, 'b'));
    ASSERT_TRUE(renew(0));
    ASSERT_GT(node_.engine().disk().chained_bytes(), 0U);
    Engine& tables = node_.engine().disk().tables();
    const std::unique_ptr<EngineBatch> batch = tables.new_batch();
    batch->erase(row_key_of(0));
    ASSERT_TRUE(tables.write(*batch).ok());
  }

  TreeNode node_{/*is_site=*/false};
};

TEST_F(LoggedTrees, OnlyARowsFirstChangeInASegmentLogsAMark) {
  const auto logged_by_put = [&] {
    const uint64_t before = log_end();
    node_.put("key", "value");
    return log_end() - before;
  };
  node_.put("key", "value");
  write_back();
  const uint64_t journal_bytes = node_.trees().stats().journal_bytes;
  const uint64_t first = logged_by_put();
  for (int i = 0; i < 100; ++i) EXPECT_LT(logged_by_put() + 12, first);
  EXPECT_EQ(node_.trees().stats().journal_bytes, journal_bytes);
  write_back();
  EXPECT_LT(node_.trees().stats().journal_bytes - journal_bytes, 128U);
}

TEST_F(LoggedTrees, AReaderHashesOnlyWhatHasChangedSinceTheLastOne) {
  for (uint64_t number = 0; number < 20; ++number) put_long(number);
  EXPECT_EQ(node_.trees().stats().noted, 20U);
  const Summary before = node_.root();
  EXPECT_TRUE(node_.trees().at_hand());
  for (int i = 0; i < 3; ++i) ASSERT_TRUE(renew(1));
  EXPECT_EQ(node_.trees().stats().noted, 1U);
  EXPECT_FALSE(node_.trees().at_hand());
  const Summary after = node_.root();
  EXPECT_NE(after, before);
  expect_ready(20);
  write_back();
  EXPECT_EQ(node_.root(), after);
}

TEST_F(LoggedTrees, AVerificationHashesOnlyInItsSlots) {
  for (const char* value : {"one", "two"}) {
    write_back();
    (void)node_.root();
    for (int i = 0; i < 20; ++i) node_.put(key_of(i), value);
    node_.put("other", value);
  }
  const uint16_t slot = slot_of("other");
  EXPECT_EQ(node_.trees().stats().noted, 2 * 21U);
  EXPECT_TRUE(TreeVerifier(node_.trees()).verify({slot, slot})->wrong_slots.empty());
  EXPECT_EQ(node_.trees().stats().noted, 2 * 20U);
  expect_ready(21);
}

TEST_F(LoggedTrees, KeysAreCountedWithoutHashingAndWhileTheTreeIsInUse) {
  const Result<RowTrees::Access> access = node_.trees().access(SlotRanges::all());
  const uint16_t slot = slot_of("{tag}");
  for (uint64_t number = 0; number < 20; ++number) put_long(number);
  EXPECT_EQ(*node_.trees().key_counts({{slot, slot}}), std::vector<uint64_t>{20});
  EXPECT_EQ(node_.trees().stats().noted, 20U);
}

TEST_F(LoggedTrees, ARowIsWrittenAgainAfterItsExpiryWasDrainedInTheSameSegment) {
  for (const bool is_read : {false, true}) {
    put_long(1);
    ASSERT_TRUE(renew(1));
    if (is_read) expect_ready(1);
    node_.clock().advance_ms(1000);
    EXPECT_TRUE(node_.run([](Tick& tick) { EXPECT_EQ(tick.drain_expired(10), 1U); }));
    if (is_read) expect_ready(0);
    put_long(1);
    write_back();
    expect_ready(1);
  }
}

TEST_F(LoggedTrees, LibrariesOutliveAFlushOfAllAndChangeAgain) {
  const auto load = [](Tick& tick, const char* name, const char* code) {
    EXPECT_TRUE(write_library(tick, name, code).ok());
  };
  EXPECT_TRUE(node_.run([&](Tick& tick) {
    load(tick, "a", "1");
    load(tick, "b", "1");
    tick.put(0, "key", RowKind::kString, "v", 0);
  }));
  EXPECT_TRUE(node_.run([&](Tick& tick) {
    for (uint16_t db = 0; db < 4; ++db) tick.flush_db(db);
    load(tick, "b", "2");
  }));
  expect_ready(2);
  EXPECT_TRUE(node_.run([&](Tick& tick) {
    load(tick, "a", "3");
    load(tick, "b", "3");
    tick.put(0, "key", RowKind::kString, "v", 0);
  }));
  node_.crash();
  expect_ready(3);
}

TEST_F(LoggedTrees, AFlushOfAllThatThePowerTakesLeavesTheRowsOfTheSegmentBefore) {
  for (uint64_t number = 0; number < 20; ++number) put_long(number);
  ASSERT_TRUE(node_.engine().log()->begin_segment().ok());
  ASSERT_TRUE(node_.engine().sync().ok());
  flush_all();
  EXPECT_EQ(node_.root().rows, 0U);
  node_.lose_power();
  EXPECT_EQ(node_.trees().stats().stale_slots, 0U);
  EXPECT_EQ(node_.expect_right(), node_.keyspace().key_count(0));
}

TEST_F(LoggedTrees, ASegmentBeforeAFlushOfAllAddsNothingWhenItIsWrittenBack) {
  for (uint64_t number = 0; number < 20; ++number) put_long(number);
  ASSERT_TRUE(node_.engine().log()->begin_segment().ok());
  flush_all();
  put_long(1);
  write_back();
  expect_ready(1);
  node_.crash();
  expect_ready(1);
}

TEST_F(LoggedTrees, IndexSumsKnowARecordThatIsReplacedWithoutBeingRead) {
  put_large_hash(0, "hash");
  write_back();
  // The slot has outgrown its leaves, and the read that deepens them would also mend a wrong sum.
  expect_ready(1101);
  node_.keyspace().set_row_cache_bytes(0);
  EXPECT_TRUE(node_.run([](Tick& tick) { add_field(tick, 0, "hash", "one more", "v"); }));
  expect_ready(1102);
  EXPECT_EQ(slots_with_index(), 1);
}

TEST_F(LoggedTrees, TheFlushOfASmallDatabaseTakesItsIndexRecordsOut) {
  for (int i = 0; i < 40; ++i) node_.put(std::to_string(i), std::string(50'000, 'v'));
  put_large_hash(0, "{a}stays");
  put_large_hash(1, "{a}goes");
  put_large_hash(1, "{b}goes");
  EXPECT_EQ(slots_with_index(), 2);
  EXPECT_TRUE(node_.run([](Tick& tick) { tick.flush_db(1); }));
  expect_ready(40 + 1101);
  EXPECT_EQ(slots_with_index(), 1);
  put_large_hash(1, "{b}goes");
  node_.crash();
  expect_ready(40 + 2 * 1101);
}

TEST_F(LoggedTrees, ARowWhoseChainHasLostItsBaseIsReportedAsLost) {
  const uint16_t slot = slot_of("{tag}");
  lose_base_of_chain();
  const Summary before = node_.root();
  write_back();
  EXPECT_EQ(node_.root(), before);
  const Result<TreeVerdict> verdict = TreeVerifier(node_.trees()).verify({slot, slot});
  ASSERT_TRUE(verdict.ok()) << verdict.status().message();
  EXPECT_EQ(verdict->lost.size(), 1U);
}

TEST_F(LoggedTrees, TheNextChangeOfSuchARowTellsItsMark) {
  EXPECT_TRUE(node_.run([](Tick& tick) { tick.put(1, key_of(0), RowKind::kString, "first", 0); }));
  lose_base_of_chain();
  ASSERT_TRUE(node_.engine().log()->begin_segment().ok());
  // The same key in another database has the same position.
  EXPECT_TRUE(node_.run([](Tick& tick) {
    tick.put(1, key_of(0), RowKind::kString, "second", 0);
    tick.put(0, key_of(0), RowKind::kString, "short", 0);
  }));
  expect_ready(3);
  write_back();
  expect_ready(3);
}

TEST_F(LoggedTrees, SuchARowThatNobodyKnowsMakesItsSlotStale) {
  lose_base_of_chain();
  node_.keyspace().set_row_cache_bytes(0);
  EXPECT_TRUE(node_.trees().access(SlotRanges::all()).status().is(StatusCode::kUnavailable));
  write_back();
  EXPECT_EQ(node_.trees().stats().stale_slots, 1U);
  node_.crash();
  EXPECT_EQ(node_.trees().stats().stale_slots, 1U);
  expect_sums_of_records(node_.trees());
}

TEST_F(LoggedTrees, StayRightWhileLongRowsChangeInPlaceAndByChains) {
  node_.set_buffer_bytes(64 << 10);
  SeededRandom random(1);
  uint64_t chained_bytes = 0;
  for (uint64_t step = 0; step < soak_rounds(4000) && !HasFailure(); ++step) {
    const uint64_t number = random.below(40);
    const uint64_t draw = random.below(400);
    if (draw < 250) {
      EXPECT_TRUE(renew(number));
    } else if (draw < 330) {
      put_long(number);
    } else if (draw < 345) {
      node_.put(key_of(number), "short");
    } else if (draw < 360) {
      EXPECT_TRUE(node_.run([&](Tick& tick) { tick.erase(0, key_of(number)); }));
    } else if (draw < 385) {
      node_.clock().advance_ms(random.below(100));
      EXPECT_TRUE(node_.run([](Tick& tick) { tick.drain_expired(100); }));
    } else if (draw < 386) {
      flush_all();
    } else if (draw < 389) {
      random.one_in(2) ? node_.crash() : node_.lose_power();
    } else if (draw < 390) {
      EXPECT_TRUE(node_.trees().save().ok());
    } else if (draw < 396) {
      (void)node_.root();
    } else {
      expect_sums_of_records(node_.trees());
    }
    ASSERT_EQ(node_.trees().stats().stale_slots, 0U) << "step " << step;
    chained_bytes = std::max(chained_bytes, node_.engine().disk().chained_bytes());
  }
  EXPECT_GT(chained_bytes, 0U);
}

}  // namespace
}  // namespace syntropy::testing
