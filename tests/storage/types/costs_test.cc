// A command costs what it concerns. These tests count what the engine is asked, with no row cache.
#include <gtest/gtest.h>

#include <algorithm>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "storage/merge/row_purger.h"
#include "storage/row/score.h"
#include "storage/types/algebra/member_lookup.h"
#include "storage/types/algebra/sorted_set_algebra.h"
#include "storage/types/collection_reader.h"
#include "storage/types/element_writer.h"
#include "storage/types/list.h"
#include "storage/types/set.h"
#include "storage/types/sorted_set.h"
#include "storage/types/string_reader.h"
#include "storage/types/types.h"
#include "storage/upkeep/part_sweeper.h"
#include "tests/storage/keyspace/derived_records.h"
#include "tests/support/counting_engine.h"
#include "tests/support/manual_clock.h"

namespace syntropy::testing {
namespace {

std::vector<std::string> numbered(int from, int to) {
  std::vector<std::string> names;
  for (int i = from; i < to; ++i) names.push_back(std::to_string(i));
  return names;
}

// A member's score is its number.
void put_numbers(Tick& tick, std::string_view key, RowKind kind, int from, int to) {
  const std::vector<std::string> names = numbered(from, to);
  if (kind == RowKind::kList)
    return put_list(tick, 0, key, std::vector<std::string_view>(names.begin(), names.end()), 0);
  ElementWriter writer(tick, {0, key, kind, /*replaces=*/true});
  for (const std::string& name : names)
    writer.put(name, has_scores(kind) ? encode_score(std::stod(name)) : "");
  writer.finish();
}

class CostsTest : public ::testing::Test {
 protected:
  CostsTest() {
    KeyspaceOptions options;
    options.part_limits = {.elements = 128, .ordered_elements = 32, .wide_elements = 0};
    options.databases = 3;
    options.new_writer_id = 1;
    keyspace_ = std::move(*Keyspace::open(engine_, clock_, purge_, options));
    keyspace_->set_row_cache_bytes(0);
  }

  /// One tick that may write.
  template <class Body>
  Work run(const Body& body) {
    engine_.work = {};
    Tick tick(*keyspace_);
    tick.begin_command(clock_.wall_ms(), ReadTier::kDisk);
    tick.begin_write();
    body(tick);
    EXPECT_TRUE(tick.error().ok()) << tick.error().message();
    EXPECT_TRUE(tick.commit().ok());
    return engine_.work;
  }
  Work fill(std::string_view key, RowKind kind, int from, int to) {
    return run([&](Tick& tick) { put_numbers(tick, key, kind, from, to); });
  }
  Work sweep() {
    engine_.work = {};
    for (int step = 0; step < 1000 && sweeper_->has_work(); ++step)
      EXPECT_TRUE(sweeper_->step().ok());
    EXPECT_FALSE(sweeper_->has_work());
    return engine_.work;
  }
  size_t stored_parts(std::string_view key) {
    return scan(engine_, parts_begin(slot_of(key)), parts_end(slot_of(key))).size();
  }
  void SetUp() override { sweeper_.emplace(*keyspace_); }
  void TearDown() override { check_derived(*keyspace_, clock_.wall_ms()); }

  CountingEngine engine_;
  ManualClock clock_;
  PurgePolicy purge_{PurgePolicy::Mode::kImmediate};
  std::unique_ptr<Keyspace> keyspace_;
  std::optional<PartSweeper> sweeper_;
};

// --- Scans and counts ----------------------------------------------------------------------------

// All keys of a scan in pages of ten. Counts the calls.
std::set<std::string> scan_keys(Tick& tick, uint16_t db, int* calls) {
  std::set<std::string> keys;
  const auto add = [&](std::string_view key, const RowView&) { return keys.emplace(key).second; };
  for (std::optional<ScanPosition> at = ScanPosition{}; at; ++*calls)
    at = *tick.scan(db, *at, 10, add);
  return keys;
}

TEST_F(CostsTest, AScanPassesManyDeadRowsInOneCallButNotAll) {
  run([](Tick& tick) {
    for (const std::string& key : numbered(0, Tick::kMaxDeadRows + 1000))
      tick.put(0, "{t}" + key, RowKind::kString, "v", 0);
  });
  run([](Tick& tick) { tick.flush_db(0); });
  run([](Tick& tick) {
    for (const std::string& key : numbered(0, 3))
      tick.put(0, "{t}" + key, RowKind::kString, "v", 0);
  });
  run([](Tick& tick) {
    int calls = 0;
    EXPECT_EQ(scan_keys(tick, 0, &calls).size(), 3U);
    EXPECT_EQ(calls, 2);
  });
}

TEST_F(CostsTest, AScanOfOneSlotReadsNoOther) {
  run([](Tick& tick) {
    for (const std::string& key : numbered(0, 500)) tick.put(0, key, RowKind::kString, "v", 0);
  });
  const Work work = run([](Tick& tick) {
    const auto fail = [](std::string_view key, const RowView&) {
      ADD_FAILURE() << key;
      return true;
    };
    tick.put(0, "written", RowKind::kString, "v", 0);
    EXPECT_FALSE(tick.scan(0, {}, UINT64_MAX, fail, /*end_slot=*/1)->has_value());
  });
  EXPECT_LT(work.reads, 5U);
}

TEST_F(CostsTest, ScansAndCountsFollowEachCommandOfALongTick) {
  SeededRandom random(1);
  std::vector<std::set<std::string>> model(3);
  const auto change = [&](Tick& tick) {
    const auto db = static_cast<uint16_t>(random.below(3));
    const std::string key = (random.one_in(2) ? "{t}" : "") + std::to_string(random.below(20));
    if (random.one_in(50)) {
      tick.flush_db(db);
      model[db].clear();
    } else if (random.one_in(3)) {
      tick.erase(db, key);
      model[db].erase(key);
    } else {
      const bool is_spread = random.one_in(10);
      const std::vector<std::string_view> values(is_spread ? 40 : 1, "v");
      put_list(tick, db, key, values, 0);
      model[db].insert(key);
    }
  };
  for (int round = 0; round < 5; ++round) {
    run([&](Tick& tick) {
      for (int command = 0; command < 100; ++command) {
        tick.begin_command(clock_.wall_ms(), ReadTier::kDisk);
        const auto before = model;
        change(tick);
        if (random.one_in(2)) (void)tick.key_count(0);
        if (random.one_in(8)) {
          tick.rollback_command();
          model = before;
        }
        const auto db = static_cast<uint16_t>(random.below(3));
        int calls = 0;
        ASSERT_EQ(scan_keys(tick, db, &calls), model[db]);
        ASSERT_EQ(tick.key_count(db), model[db].size());
      }
    });
  }
}

// To count a spread value, the tick reads its summary.
TEST_F(CostsTest, CountingAgainLooksOnlyAtWhatHasChanged) {
  const std::vector<std::string> keys = numbered(0, 60);
  for (const std::string& key : keys) fill(key, RowKind::kList, 0, 40);
  const Work work = run([&](Tick& tick) {
    uint64_t expiring = 0;
    for (const std::string& key : keys) {
      tick.set_expiry(0, key, clock_.wall_ms() + 1000);
      EXPECT_EQ(tick.expiring_count(0), ++expiring);
    }
  });
  EXPECT_LT(work.reads, 10 * keys.size());
}

TEST_F(CostsTest, CountingAgainSeesThatTheLastPartHasGone) {
  fill("k", RowKind::kSet, 0, 200);
  run([&](Tick& tick) {
    tick.set_expiry(0, "k", clock_.wall_ms() + 1000);
    EXPECT_EQ(tick.key_count(0), 1U);
    for (const std::string& name : numbered(0, 200)) {
      const std::string part = PartOwner{0, "k", RowKind::kSet}.part_key(name);
      ASSERT_TRUE(
          *RowPurger(tick).purge_row(part, tick.latest_stamp(), RowPurger::LiveRow::kRemove));
    }
    EXPECT_EQ(tick.key_count(0), 0U);
  });
}

// --- Small values beside a large one -------------------------------------------------------------

TEST_F(CostsTest, SweepingASmallValueDoesNotReadItsSlot) {
  const auto reads_of_sweeps = [&] {
    uint64_t reads = 0;
    for (const RowKind kind : {RowKind::kSet, RowKind::kSortedSet, RowKind::kList}) {
      fill("{t}small", kind, 0, 200);
      run([](Tick& tick) { tick.erase(0, "{t}small"); });
      reads += sweep().reads;
    }
    return reads;
  };
  const uint64_t alone = reads_of_sweeps();
  fill("{t}large", RowKind::kSet, 0, 2000);
  EXPECT_LT(reads_of_sweeps(), alone + 100);
  EXPECT_EQ(stored_parts("t"), 2000U);
}

TEST_F(CostsTest, TheSizeOfAHashDoesNotReadAllThatHasExpiredElsewhere) {
  const auto put_fields = [&](std::string_view key, int from, int to, uint64_t ttl_ms) {
    const std::vector<std::string> names = numbered(from, to);
    std::vector<ElementChange> fields;
    fields.reserve(names.size());
    for (const std::string& name : names)
      fields.push_back({.name = name, .value = "v", .expires_at_ms = clock_.wall_ms() + ttl_ms});
    run([&](Tick& tick) { tick.change_elements(0, key, RowKind::kHash, fields); });
  };
  put_fields("small", 0, 150, 1000);
  put_fields("small", 150, 200, 20);
  const auto reads_of_size = [&] {
    const auto ask = [](Tick& tick) {
      EXPECT_EQ(CollectionReader(tick, 0, "small", RowKind::kHash).size(), 150U);
    };
    return run(ask).reads;
  };
  clock_.advance_ms(30);
  EXPECT_LT(reads_of_size(), 200U) << "the 50 that are due";
  put_fields("large", 0, 5000, 10);
  clock_.advance_ms(30);
  EXPECT_LT(reads_of_size(), 1000U);
  run([](Tick& tick) { tick.drain_expired(UINT64_MAX); });
  EXPECT_LT(reads_of_size(), 10U);
}

TEST_F(CostsTest, TheSweepFindsPartsWhoseNamesWereOverwritten) {
  fill("{t}k", RowKind::kSet, 0, 200);
  fill("{t}k", RowKind::kSet, 1000, 1300);
  sweep();
  EXPECT_EQ(stored_parts("t"), 300U);
}

TEST_F(CostsTest, AValueThatFillsItsSlotIsSweptInTheOrderOfItsRows) {
  fill("{t}live", RowKind::kSet, 0, 200);
  const auto stored = [&] {
    return scan(engine_, parts_begin(slot_of("t")), parts_end(slot_of("t")));
  };
  fill("{t}dead", RowKind::kSortedSet, 0, 3000);
  run([](Tick& tick) { tick.erase(0, "{t}dead"); });
  const auto before = stored();
  keyspace_->set_row_cache_bytes(1 << 20);
  ASSERT_TRUE(sweeper_->step().ok());
  const auto after = stored();
  EXPECT_LT(after.size(), before.size());
  EXPECT_TRUE(std::equal(after.rbegin(), std::next(after.rbegin(), 2900), before.rbegin()));
  const Work work = sweep();
  EXPECT_LT(work.lookups, 300U);
  EXPECT_LT(work.seeks, 10U) << "for more than 20 commits";
  EXPECT_EQ(stored_parts("t"), 200U);
}

TEST_F(CostsTest, TheSweepKeepsPartsThatAreWrittenAfterItsWalkHasFoundThemDead) {
  for (const size_t cache_bytes : {0, 1 << 20}) {
    keyspace_->set_row_cache_bytes(cache_bytes);
    fill("set", RowKind::kSet, 0, 3000);
    run([](Tick& tick) { tick.erase(0, "set"); });
    ASSERT_TRUE(sweeper_->step().ok());
    fill("set", RowKind::kSet, 0, 1500);
    sweep();
    EXPECT_EQ(stored_parts("set"), 1500U);
    EXPECT_EQ(*count_listed_parts(*keyspace_), 1500U);
  }
}

TEST_F(CostsTest, TheSweepReadsFewLongPartsAhead) {
  run([](Tick& tick) {
    ElementWriter writer(tick, {0, "hash", RowKind::kHash, /*replaces=*/true});
    for (const std::string& name : numbered(0, 2000)) writer.put(name, std::string(4096, 'v'));
    writer.finish();
  });
  run([](Tick& tick) { tick.erase(0, "hash"); });
  keyspace_->set_row_cache_bytes(64 << 20);
  ASSERT_TRUE(sweeper_->step().ok());
  EXPECT_LT(keyspace_->stats().row_cache.bytes, 2U << 20);
  sweep();
  EXPECT_EQ(stored_parts("hash"), 0U);
}

TEST_F(CostsTest, TheSweepTakesManyValuesOfOneSlot) {
  for (const std::string& key : numbered(0, 140)) fill("{t}" + key, RowKind::kList, 0, 33);
  run([](Tick& tick) {
    for (const std::string& key : numbered(1, 140)) tick.erase(0, "{t}" + key);
  });
  sweep();
  EXPECT_EQ(stored_parts("t"), 33U);
}

// --- Algebra -------------------------------------------------------------------------------------

std::vector<CollectionReader> two_sets(Tick& tick, std::string_view first,
                                       std::string_view second) {
  return {{tick, 0, first, RowKind::kSet}, {tick, 0, second, RowKind::kSet}};
}

Combination intersection_of(Tick& tick, std::string_view first, std::string_view second) {
  return {.operation = Combination::Operation::kIntersection,
          .inputs = {{find_value(tick, 0, first)}, {find_value(tick, 0, second), 2}}};
}

std::set<std::string> as_set(const std::vector<std::string>& names) {
  return {names.begin(), names.end()};
}

std::set<std::string> combined(Tick& tick, SetOperation operation, std::string_view a,
                               std::string_view b) {
  std::set<std::string> members;
  combine_sets(tick, operation, two_sets(tick, a, b),
               [&](std::string_view member) { EXPECT_TRUE(members.emplace(member).second); });
  return members;
}

TEST_F(CostsTest, SetsOfLikeSizeAreComparedByTheirDirectories) {
  fill("a", RowKind::kSet, 0, 2000);
  fill("b", RowKind::kSet, 1500, 4000);
  const Work work = run([](Tick& tick) {
    EXPECT_EQ(combined(tick, SetOperation::kIntersection, "b", "a"), as_set(numbered(1500, 2000)));
    EXPECT_EQ(combined(tick, SetOperation::kDifference, "a", "b"), as_set(numbered(0, 1500)));
    EXPECT_EQ(intersection_size(two_sets(tick, "a", "b"), UINT64_MAX), 500U);
  });
  EXPECT_LT(work.reads, 3U * 500);
}

TEST_F(CostsTest, SetsWithoutRoomForATableReadEachPageOnce) {
  fill("a", RowKind::kSet, 0, 2000);
  fill("b", RowKind::kSet, 1500, 4000);
  const Work work = run([](Tick& tick) {
    const std::vector<CollectionReader> sets = two_sets(tick, "a", "b");
    uint64_t budget_bytes = 0;
    MemberLookup lookup(sets[1], sets[0].size(), budget_bytes);
    sets[0].for_each([&](std::string_view member, const RowView&) {
      EXPECT_EQ(lookup.score_of(member).has_value(), std::stoi(std::string(member)) >= 1500);
    });
  });
  EXPECT_LT(work.reads, 500U);
}

// The first pages have been split, so they have few names. That must not look like many reads.
TEST_F(CostsTest, SetsInTheSameOrderNeedNoTable) {
  for (const char* key : {"a", "b"}) fill(key, RowKind::kSet, 0, 8000);
  run([](Tick& tick) {
    const std::vector<CollectionReader> sets = two_sets(tick, "a", "b");
    uint64_t budget_bytes = MemberLookup::kBudgetBytes;
    MemberLookup lookup(sets[1], sets[0].size(), budget_bytes);
    sets[0].for_each_name([&](std::string_view name) { return lookup.score_of(name).has_value(); });
    EXPECT_EQ(budget_bytes, MemberLookup::kBudgetBytes);
  });
}

// Then a block of a table file is read once, however small the block cache is.
TEST_F(CostsTest, ASetIsListedInTheOrderOfItsPages) {
  fill("a", RowKind::kSet, 0, 4000);
  std::vector<std::string> orders[3];
  const Work work = run([&](Tick& tick) {
    const CollectionReader set(tick, 0, "a", RowKind::kSet);
    set.for_each([&](std::string_view name, const RowView&) { orders[0].emplace_back(name); });
    set.list_names([&](std::string_view name, const RowView&) { orders[1].emplace_back(name); });
    set.for_each_name([&](std::string_view name) { return !orders[2].emplace_back(name).empty(); });
  });
  EXPECT_LT(work.lookups_backwards, 10U);
  EXPECT_EQ(as_set(orders[0]), as_set(numbered(0, 4000)));
  EXPECT_EQ(orders[1], orders[0]);
  EXPECT_EQ(orders[2], orders[0]);
}

TEST_F(CostsTest, SetsInASnapshotAreReadWithFewSeeks) {
  fill("a", RowKind::kSet, 0, 8000);
  fill("b", RowKind::kSet, 0, 8000);
  fill("part", RowKind::kSet, 0, 3000);
  const std::unique_ptr<EngineSnapshot> snapshot = engine_.snapshot();
  Tick tick(*keyspace_);
  tick.read_from(*snapshot, clock_.wall_ms());
  engine_.work = {};
  EXPECT_EQ(intersection_size(two_sets(tick, "a", "b"), UINT64_MAX), 8000U);
  EXPECT_LT(engine_.work.seeks, 100U);  // each has more than 600 pages
  engine_.work = {};
  EXPECT_EQ(combined(tick, SetOperation::kDifference, "a", "part"), as_set(numbered(3000, 8000)));
  EXPECT_LT(engine_.work.seeks, 200U);
  tick.end_shared();
}

TEST_F(CostsTest, ALargeSetIsNotListedForFewLookups) {
  fill("large", RowKind::kSet, 0, 4000);
  fill("scored", RowKind::kSortedSet, 0, 4001);
  fill("small", RowKind::kSet, 3995, 4005);
  const auto reads = [&](const auto& body) { return run(body).reads; };
  EXPECT_LT(reads([](Tick& tick) {
              EXPECT_EQ(combined(tick, SetOperation::kIntersection, "large", "small").size(), 5U);
              EXPECT_EQ(combined(tick, SetOperation::kDifference, "small", "large").size(), 5U);
            }),
            40U);
  EXPECT_LT(reads([](Tick& tick) {
              EXPECT_EQ(intersection_size(two_sets(tick, "large", "large"), 10), 10U);
            }),
            60U);
  EXPECT_LT(reads([](Tick& tick) {
              Combination combination = intersection_of(tick, "large", "scored");
              combination.most = 10;
              EXPECT_EQ(combination_size(tick, combination), 10U);
            }),
            60U);
}

TEST_F(CostsTest, ALimitThatIsNotReachedCostsNoLookupForEachMember) {
  fill("a", RowKind::kSet, 0, 2000);
  fill("b", RowKind::kSet, 1997, 4000);
  const Work work =
      run([](Tick& tick) { EXPECT_EQ(intersection_size(two_sets(tick, "a", "b"), 10), 3U); });
  EXPECT_LT(work.reads, 700U);
}

TEST_F(CostsTest, ScoresComeFromTheOrderIndex) {
  fill("a", RowKind::kSortedSet, 0, 2000);
  fill("b", RowKind::kSortedSet, 1500, 4000);
  const Work work = run([](Tick& tick) {
    const std::vector<NamedValue> members = combine(tick, intersection_of(tick, "a", "b"));
    EXPECT_EQ(members.size(), 500U);
    for (const auto& [name, score] : members) ASSERT_EQ(decode_score(score), 3 * std::stod(name));
  });
  EXPECT_LT(work.reads, 300U);
}

// --- Sparse strings ------------------------------------------------------------------------------

constexpr uint64_t kFarOffset = (uint64_t{1} << 29) - 1;

TEST_F(CostsTest, ASparseStringIsCopiedAndRestampedByItsPieces) {
  run([](Tick& tick) {
    write_range(tick, 0, "b", kFarOffset, "z");
    write_range(tick, 0, "b", kPieceBytes - 1, "xy");
  });
  const Work work = run([&](Tick& tick) {
    put_sparse(tick, 0, "c", StringReader(tick, 0, "b").read_sparse(), clock_.wall_ms() + 1000);
    const std::string head = PartOwner{0, "c", RowKind::kLongString}.head_key();
    EXPECT_TRUE(*RowPurger(tick).restamp_row(head, tick.latest_stamp()));
  });
  EXPECT_LT(work.reads, 50U);
  EXPECT_LT(work.bytes_written, 4 * kPieceBytes);
  run([&](Tick& tick) {
    StringReader copy(tick, 0, "c");
    EXPECT_EQ(copy.size(), kFarOffset + 1);
    EXPECT_EQ(copy.expires_at_ms(), clock_.wall_ms() + 1000);
    EXPECT_EQ(copy.read(kPieceBytes - 2, 4), std::string_view("\0xy\0", 4));
    EXPECT_EQ(copy.read(kFarOffset - 1, 9), std::string_view("\0z", 2));
  });
}

TEST_F(CostsTest, AStringThatLacksAPieceIsNotCopiedWithAHole) {
  run([](Tick& tick) {
    write_range(tick, 0, "b", kFarOffset, "z");
    write_range(tick, 0, "b", 0, "a");
  });
  run([](Tick& tick) {
    const std::string piece = PartOwner{0, "b", RowKind::kLongString}.part_key(piece_name(0));
    EXPECT_TRUE(
        *RowPurger(tick).purge_row(piece, tick.latest_stamp(), RowPurger::LiveRow::kRemove));
  });
  Tick tick(*keyspace_);
  tick.begin_command(clock_.wall_ms(), ReadTier::kDisk);
  StringReader(tick, 0, "b").read_sparse();
  EXPECT_TRUE(tick.error().is(StatusCode::kUnavailable));
}

TEST_F(CostsTest, HolesOfAStringAreNotLookedUp) {
  run([](Tick& tick) {
    for (const uint64_t offset : {kFarOffset, uint64_t{4}, uint64_t{5}, kFarOffset - 1})
      write_range(tick, 0, "b", offset, "x");
  });
  std::vector<uint64_t> found;
  const Work work = run([&](Tick& tick) {
    StringReader(tick, 0, "b")
        .read_stored_chunks(5, kFarOffset - 5, [&](uint64_t offset, std::string_view bytes) {
          for (const char byte : bytes) {
            if (byte != 0) found.push_back(offset);
            ++offset;
          }
          return true;
        });
  });
  EXPECT_EQ(found, (std::vector<uint64_t>{5, kFarOffset - 1}));
  EXPECT_LT(work.reads, 20U);
}

TEST_F(CostsTest, AnExpiryAndAByteCostTheSameInAnyLongString) {
  const auto change = [&](std::string_view key, size_t bytes) {
    run([&](Tick& tick) { tick.put(0, key, RowKind::kString, std::string(bytes, 'x'), 0); });
    const Work expiry = run([&](Tick& tick) { tick.set_expiry(0, key, clock_.wall_ms() + 1000); });
    const Work byte = run([&](Tick& tick) { write_range(tick, 0, key, 100'000, "y"); });
    EXPECT_LT(expiry.bytes_written, 500U);
    EXPECT_LT(byte.bytes_written, kPieceBytes + 500);
    return expiry.reads + byte.reads;
  };
  EXPECT_EQ(change("a", 300'000), change("b", 3'000'000));
}

// --- Many elements at once -----------------------------------------------------------------------

TEST_F(CostsTest, CopyValueKeepsAStringSparse) {
  run([](Tick& tick) { write_range(tick, 0, "b", kFarOffset, "z"); });
  const Work work = run(
      [](Tick& tick) { EXPECT_TRUE(copy_value(tick, *find_value(tick, 0, "b"), 1, "c").ok()); });
  EXPECT_LT(work.bytes_written, 2 * kPieceBytes);
  run([](Tick& tick) { EXPECT_EQ(StringReader(tick, 1, "c").read(kFarOffset, 9), "z"); });
}

// TickRows::epoch() counts the writes of pages and nodes.
TEST_F(CostsTest, ACopyAndARemovalWritePagesAndNodesInBulk) {
  fill("a", RowKind::kSortedSet, 0, 3000);
  const Work work = run([](Tick& tick) {
    const uint64_t before = tick.store().rows().epoch();
    EXPECT_TRUE(copy_value(tick, *find_value(tick, 0, "a"), 0, "b").ok());
    EXPECT_LT(tick.store().rows().epoch() - before, 1000U);
  });
  EXPECT_LT(work.reads, 200U);
  const RankRange middle{100, 2900};
  run([&](Tick& tick) {
    const uint64_t before = tick.store().rows().epoch();
    SortedSet(tick, 0, "b").remove({&middle, 1});
    EXPECT_LT(tick.store().rows().epoch() - before, 1000U);
    EXPECT_EQ(SortedSet(tick, 0, "b").rank_of("2900"), 100U);
  });
}

TEST_F(CostsTest, BatchesOfMixedChangesKeepTheRecordsRight) {
  SeededRandom random(1);
  const std::vector<std::string> names = numbered(0, 1500);
  const std::vector<std::string> scores = {encode_score(1), encode_score(2)};
  for (int round = 0; round < 24; ++round) {
    std::vector<ElementChange> changes(128 + random.below(round % 2 == 0 ? 50 : 3000));
    const uint64_t removals = random.below(3);  // in two changes
    for (ElementChange& change : changes) {
      change.name = names[random.below(names.size())];
      change.value = scores[random.one_in(20) ? 1 : 0];
      if (random.below(2) < removals) change.what = ElementChange::What::kRemove;
    }
    run([&](Tick& tick) { tick.change_elements(0, "z", RowKind::kSortedSet, changes); });
    check_derived(*keyspace_, clock_.wall_ms());
  }
}

// --- Snapshots -----------------------------------------------------------------------------------

TEST_F(CostsTest, ALongReadSeesNoLaterFlushOrSwap) {
  run([](Tick& tick) { tick.put(0, "k", RowKind::kString, "v", 0); });
  Tick reader(*keyspace_);
  reader.begin_command(clock_.wall_ms(), ReadTier::kDisk);
  reader.begin_shared();
  ASSERT_TRUE(reader.long_command().allow_read(UINT32_MAX));
  run([](Tick& tick) { tick.flush_db(0); });
  EXPECT_TRUE(reader.get(0, "k"));
  run([](Tick& tick) { tick.swap_dbs(0, 1); });
  EXPECT_TRUE(reader.get(0, "k"));
  reader.end_shared();
  EXPECT_FALSE(reader.get(0, "k") || reader.get(1, "k"));
}

}  // namespace
}  // namespace syntropy::testing
