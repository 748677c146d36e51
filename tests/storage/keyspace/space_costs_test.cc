// Scans, flushes, expiry, eviction and purges cost what they concern, however large the store is.
// These tests count what the engine is asked, on a standalone store and on a site.
#include <gtest/gtest.h>

#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "storage/keyspace/commit/commit_view.h"
#include "storage/keyspace/space/database_slots.h"
#include "storage/keyspace/tick.h"
#include "storage/merge/purge_scan.h"
#include "storage/merge/row_purger.h"
#include "storage/row/local_keys.h"
#include "storage/upkeep/active_expiry.h"
#include "storage/upkeep/eviction.h"
#include "storage/upkeep/mending.h"
#include "storage/upkeep/part_sweeper.h"
#include "storage/upkeep/size_census.h"
#include "tests/support/counting_engine.h"
#include "tests/support/engine_helpers.h"
#include "tests/support/manual_clock.h"

namespace syntropy::testing {
namespace {

constexpr int kManyKeys = 3000;
constexpr uint64_t kHourMs = 3'600'000;

using KeySet = std::set<std::string>;

// Also notes where the last walk over each kind of record began.
class WatchedEngine final : public MemoryEngine {
 public:
  Work work;
  std::map<char, std::string> last_lower;

  std::unique_ptr<EngineIterator> iterate(std::string lower, std::string upper,
                                          const EngineSnapshot* snapshot) override {
    if (!lower.empty()) last_lower[lower.front()] = lower;
    return std::make_unique<CountingIterator>(
        MemoryEngine::iterate(std::move(lower), std::move(upper), snapshot), work);
  }
};

// The covered rows and the number of keys, as a listener is told of them.
class CoveredRowsCopy final : public CommitListener {
 public:
  std::map<std::string, std::string> rows;
  int64_t keys = 0;
  int unnamed_kills = 0;

  void committing(const CommitView& commit) override {
    if (commit.number() == 0) return;
    const RowChanges& changes = commit.row_changes();
    unnamed_kills += changes.killed != KilledRows::kNone ? 1 : 0;
    for (const RowBlock* const row : changes.dropped) {
      if (!is_row_key(row->key())) continue;
      EXPECT_EQ(rows.erase(std::string(row->key())), 1U);
    }
    for (const RowChange& change : changes.rows) {
      const std::string row_key(change.written->key());
      if (!is_row_key(row_key)) continue;
      EXPECT_EQ(rows.erase(row_key), change.was_covered ? 1U : 0U);
      if (change.is_covered) rows[row_key] = change.written->value();
    }
    for (const SlotKeys& slot : changes.keys) keys += slot.delta;
  }
};

// The parameter says whether the store is a site.
class SpaceCostsTest : public ::testing::TestWithParam<bool> {
 protected:
  SpaceCostsTest() { open(); }

  void open() {
    KeyspaceOptions options;
    options.part_limits = {.elements = 8, .wide_elements = 0};
    options.databases = 3;
    options.new_writer_id = ++writer_;
    options.is_site = GetParam();
    keyspace_ = std::move(*Keyspace::open(engine_, clock_, purge_, options));
  }

  template <class Body>
  void write(const Body& body) {
    Tick tick(*keyspace_);
    tick.begin_command(clock_.wall_ms(), ReadTier::kDisk);
    tick.begin_write();
    body(tick);
    EXPECT_TRUE(tick.error().ok()) << tick.error().message();
    EXPECT_TRUE(tick.commit().ok());
  }
  /// `ttl_ms` 0: the keys have no expiry.
  void fill(uint16_t db, const std::string& prefix, int count, uint64_t ttl_ms = 0,
            size_t value_bytes = 100) {
    const std::string value(value_bytes, 'v');
    write([&](Tick& tick) {
      for (int i = 0; i < count; ++i) {
        tick.put(db, prefix + std::to_string(i), RowKind::kString, value,
                 ttl_ms == 0 ? 0 : clock_.wall_ms() + ttl_ms);
      }
    });
  }
  void erase(uint16_t db, const std::string& prefix, int count) {
    write([&](Tick& tick) {
      for (int i = 0; i < count; ++i) tick.erase(db, prefix + std::to_string(i));
    });
  }
  static void put_fields(Tick& tick, uint16_t db, const std::string& key, int count) {
    for (int i = 0; i < count; ++i) {
      const std::string name = std::to_string(i);
      ElementChange field{.name = name, .value = "v"};
      tick.change_elements(db, key, RowKind::kHash, {&field, 1});
    }
  }
  uint64_t expire() { return *expire_due(*keyspace_, clock_.wall_ms(), UINT32_MAX); }

  /// A whole scan, in pages. `engine_.work` then has its cost.
  KeySet keys_of(uint16_t db, uint64_t page = 10) {
    engine_.work = {};
    Tick tick(*keyspace_);
    tick.begin_command(clock_.wall_ms(), ReadTier::kDisk);
    KeySet keys;
    const auto add = [&](std::string_view key, const RowView&) {
      EXPECT_TRUE(keys.emplace(key).second);
      return true;
    };
    for (std::optional<ScanPosition> at = ScanPosition{}; at;) at = *tick.scan(db, *at, page, add);
    return keys;
  }

  /// How many compactions become due in a minute, in each second of which `second` runs.
  template <class Second>
  int compactions_in_a_minute(const Second& second) {
    int compactions = 0;
    for (int i = 0; i < 60; ++i) {
      second(std::to_string(i));
      clock_.advance_ms(1000);
      expire();
      compactions += *keyspace_->settle_purge() ? 1 : 0;
    }
    return compactions;
  }
  int compactions_beside_locks() {
    return compactions_in_a_minute([&](const std::string& n) { fill(0, "lock" + n, 30, 900, 1); });
  }
  void purge_dead_rows() {
    const HlcStamp now = hlc_stamp(clock_.wall_ms(), 0);
    const Result<PurgeScan> dead =
        scan_purgeable(*keyspace_, 0, kSlotCount - 1, now, {}, UINT64_MAX);
    EXPECT_TRUE(purge_rows(*keyspace_, now, dead->rows).ok());
  }

  void count_sizes() {
    keyspace_->sizes().set_wanted(true);
    SizeCensus census(*keyspace_);
    while (*census.advance(UINT32_MAX)) continue;
  }
  /// Evicts about so many keys of fill(). Returns the engine's seeks and steps for each.
  uint64_t reads_per_eviction(uint64_t keys, EvictionOrder order, bool only_expiring) {
    const uint64_t target = keyspace_->sizes().bytes() - keys * 130;
    const EvictionTerms terms{.target_bytes = target,
                              .order = order,
                              .only_expiring = only_expiring,
                              .now_ms = clock_.wall_ms()};
    engine_.work = {};
    uint64_t evicted = 0;
    while (keyspace_->sizes().bytes() > target) {
      const Result<uint64_t> more = evict_some(*keyspace_, terms, random_);
      if (!more.ok() || *more == 0) return UINT64_MAX;
      evicted += *more;
    }
    return engine_.work.reads / evicted;
  }

  WatchedEngine engine_;
  ManualClock clock_;
  PurgePolicy purge_{GetParam() ? PurgePolicy::Mode::kNever : PurgePolicy::Mode::kImmediate};
  SeededRandom random_{1};
  WriterId writer_ = 0;
  std::unique_ptr<Keyspace> keyspace_;
};

INSTANTIATE_TEST_SUITE_P(Stores, SpaceCostsTest, ::testing::Bool(),
                         [](const auto& run) { return run.param ? "Replicated" : "Standalone"; });

// --- Scans ---------------------------------------------------------------------------------------

TEST_P(SpaceCostsTest, ScanOfASmallDatabaseReadsNoOther) {
  fill(0, "k", kManyKeys);
  fill(0, "{one0}", kManyKeys);
  write([](Tick& tick) { put_fields(tick, 1, "{one0}hash", 500); });
  fill(1, "one", 1);
  EXPECT_EQ(keys_of(1), (KeySet{"one0", "{one0}hash"}));
  EXPECT_LT(engine_.work.reads, 5U);
  EXPECT_EQ(keys_of(2), KeySet());
  EXPECT_EQ(engine_.work.reads, 0U);
}

TEST_P(SpaceCostsTest, OnlyTheFirstScanAfterAStartLooksIntoAllSlots) {
  fill(0, "k", kManyKeys);
  fill(1, "one", 1);
  open();
  for (int scan = 0; scan < 2; ++scan) EXPECT_EQ(keys_of(1), KeySet{"one0"});
  EXPECT_LT(engine_.work.reads, 5U);
  EXPECT_EQ(keys_of(0).size(), size_t{kManyKeys});
}

TEST_P(SpaceCostsTest, ScansPassDeletedAndExpiredRowsOnceAndFlushedOnesNever) {
  fill(0, "flushed", kManyKeys);
  write([](Tick& tick) { tick.flush_db(0); });
  fill(0, "one", 1);
  EXPECT_EQ(keys_of(0), KeySet{"one0"});
  EXPECT_LT(engine_.work.reads, 10U);

  fill(0, "deleted", kManyKeys);
  erase(0, "deleted", kManyKeys);
  fill(0, "expired", kManyKeys, 10);
  fill(1, "later", 1, 20);
  clock_.advance_ms(30);
  expire();
  for (int scan = 0; scan < 2; ++scan) EXPECT_EQ(keys_of(0), KeySet{"one0"});
  EXPECT_LT(engine_.work.reads, 10U);
}

TEST_P(SpaceCostsTest, KeyThatIsWrittenDuringAScanIsInTheNextOne) {
  fill(0, "k", 100);
  erase(0, "k", 100);
  fill(0, "one", 1);
  Tick tick(*keyspace_);
  tick.begin_command(clock_.wall_ms(), ReadTier::kDisk);
  const auto write_all = [&](std::string_view, const RowView&) {
    fill(0, "k", 100);
    return true;
  };
  ASSERT_TRUE(tick.scan(0, {}, UINT64_MAX, write_all).ok());
  EXPECT_EQ(keys_of(0).size(), 101U);
}

TEST_P(SpaceCostsTest, KeyOfACommitThatIsUnderWayIsInTheNextScan) {
  struct Scanner final : CommitListener {
    std::function<void()> scan;
    void committing(const CommitView&) override { scan(); }
  } scanner;
  scanner.scan = [&] { EXPECT_EQ(keys_of(0), KeySet()); };
  keyspace_->listeners().add(&scanner);
  fill(0, "one", 1);
  keyspace_->listeners().remove(&scanner);
  EXPECT_EQ(keys_of(0), KeySet{"one0"});
}

TEST_P(SpaceCostsTest, MendedRowIsInTheNextScan) {
  fill(0, "one", 1);
  const auto [row_key, value] = scan(engine_, {}, kRowKeysEnd).front();
  ASSERT_TRUE(mend_row(*keyspace_, row_key, value, std::nullopt).ok());
  EXPECT_EQ(keys_of(0), KeySet());
  ASSERT_TRUE(mend_row(*keyspace_, row_key, std::nullopt, value).ok());
  EXPECT_EQ(keys_of(0), KeySet{"one0"});
}

// --- Flushes -------------------------------------------------------------------------------------

// The first database is large, so each flush of another one names its rows.
TEST_P(SpaceCostsTest, ScansAndListenersFollowRandomWritesAndSmallFlushes) {
  CoveredRowsCopy copy;
  keyspace_->listeners().add(&copy);
  fill(0, "k", 100, 0, 8000);
  const auto key_of = [](uint64_t n) { return (n % 2 == 0 ? "{t}" : "") + std::to_string(n); };
  const auto change = [&](Tick& tick) {
    const auto db = static_cast<uint16_t>(1 + random_.below(2));
    const std::string key = key_of(random_.below(30));
    if (random_.one_in(30)) return tick.flush_db(db);
    tick.erase(db, key);
    if (random_.one_in(3)) return;
    if (random_.one_in(5)) return put_fields(tick, db, key, 12);
    const uint64_t expiry_ms = random_.one_in(2) ? 0 : clock_.wall_ms() + 1 + random_.below(20);
    tick.put(db, key, RowKind::kString, "v", expiry_ms);
  };
  for (int step = 0; step < 400; ++step) {
    SCOPED_TRACE(step);
    write([&](Tick& tick) {
      for (uint64_t i = random_.below(4); i < 4; ++i) change(tick);
    });
    clock_.advance_ms(1);
    if (random_.one_in(3)) expire();
    const auto db = static_cast<uint16_t>(1 + random_.below(2));
    KeySet alive;
    write([&](Tick& tick) {
      for (uint64_t n = 0; n < 30; ++n) {
        if (tick.get(db, key_of(n))) alive.insert(key_of(n));
      }
    });
    ASSERT_EQ(keys_of(db, 1 + random_.below(8)), alive);
    ASSERT_EQ(copy.keys, 100 + keyspace_->key_count(1) + keyspace_->key_count(2));
  }
  keyspace_->listeners().remove(&copy);
  EXPECT_EQ(copy.unnamed_kills, 0);
  const RowCoverage coverage = keyspace_->coverage();
  std::map<std::string, std::string> covered;
  for (const auto& [row_key, value] : scan(engine_, {}, kRowKeysEnd)) {
    if (coverage.covers(*decode_row_key(row_key), *decode_row(value), row_key))
      covered[row_key] = value;
  }
  EXPECT_TRUE(copy.rows == covered);
}

TEST_P(SpaceCostsTest, FlushReadsASmallDatabaseAndNoLargeOne) {
  CoveredRowsCopy copy;
  keyspace_->listeners().add(&copy);
  fill(0, "k", kManyKeys);
  fill(1, "one", 1);
  for (const uint16_t db : {uint16_t{1}, uint16_t{2}, uint16_t{0}}) {
    engine_.work = {};
    write([&](Tick& tick) { tick.flush_db(db); });
    EXPECT_EQ(*keyspace_->settle_purge(), db == 0);
    EXPECT_LT(engine_.work.reads, 10U);
    EXPECT_EQ(copy.unnamed_kills, db == 0 ? 1 : 0);
  }
  keyspace_->listeners().remove(&copy);
}

// --- Expiry --------------------------------------------------------------------------------------

TEST_P(SpaceCostsTest, SmallKeysThatExpireAreWorthNoCompactionOfLargeOnes) {
  fill(0, "k", 200, 0, 15'000);
  EXPECT_EQ(compactions_beside_locks(), 0);
}

TEST_P(SpaceCostsTest, ExpiredKeysAreWorthNoCompactionOfMuchLargerRecordsThatAreNoRows) {
  const std::unique_ptr<EngineBatch> batch = engine_.new_batch();
  batch->put(meta_key("large"), std::string(40'000'000, 'v'));
  ASSERT_TRUE(engine_.write(*batch).ok());
  fill(0, "k", 200, 1000, 15'000);
  EXPECT_EQ(compactions_in_a_minute([](const std::string&) {}), 0);
}

TEST_P(SpaceCostsTest, FewLargeKeysThatExpireAreWorthOneCompaction) {
  fill(0, "k", kManyKeys);
  fill(0, "large", 20, 10, 100'000);
  if (GetParam()) {
    EXPECT_EQ(compactions_beside_locks(), 0) << "no compaction takes them before they are purged";
    purge_dead_rows();
  }
  EXPECT_EQ(compactions_beside_locks(), 1);
}

// A key that never comes to expire leaves an erased record, which an iterator passes unseen.
TEST_P(SpaceCostsTest, DrainBeginsWhereTheLastOneFoundNothing) {
  write([](Tick& tick) { put_fields(tick, 0, "hash", 12); });
  fill(0, "k", 100, 10);
  erase(0, "k", 100);
  clock_.advance_ms(1000);
  const uint64_t looked_at_ms = clock_.wall_ms();
  EXPECT_EQ(expire(), 0U);
  clock_.advance_ms(1000);
  EXPECT_EQ(expire(), 0U);
  EXPECT_GT(engine_.last_lower[kExpiryPrefix], expiry_position(looked_at_ms));
  EXPECT_GT(engine_.last_lower[kPartExpiryPrefix], part_expiry_key(looked_at_ms, {}));
}

TEST_P(SpaceCostsTest, WhatExpiresBeforeTheTimeOfAnEmptyDrainIsDrainedToo) {
  write([](Tick& tick) { put_fields(tick, 0, "hash", 12); });
  ASSERT_EQ(*expire_due(*keyspace_, clock_.wall_ms() + kHourMs, 10), 0U);
  fill(0, "k", 1, 10);
  write([&](Tick& tick) {
    ElementChange field{.name = "0", .value = "v", .expires_at_ms = clock_.wall_ms() + 10};
    tick.change_elements(0, "hash", RowKind::kHash, {&field, 1});
  });
  clock_.advance_ms(20);
  EXPECT_EQ(expire(), 2U);
}

// --- Eviction ------------------------------------------------------------------------------------

constexpr uint64_t kMaxReadsPerEviction = 40;  // five samples, each a seek and a few steps

TEST_P(SpaceCostsTest, VolatilePoliciesReadFewOfTheLastingKeys) {
  fill(0, "k", kManyKeys);
  fill(0, "{tag}", kManyKeys);
  fill(0, "{tag}counted", 100, kHourMs);
  count_sizes();
  fill(0, "{tag}written", 100, kHourMs);
  fill(1, "other", 100, kHourMs);
  for (const EvictionOrder order : {EvictionOrder::kLeastRecent, EvictionOrder::kLeastFrequent,
                                    EvictionOrder::kSoonestExpiry, EvictionOrder::kRandom}) {
    EXPECT_LT(reads_per_eviction(20, order, true), kMaxReadsPerEviction);
  }
  EXPECT_EQ(keyspace_->key_count(0) - keyspace_->expiring_count(0), 2U * kManyKeys);
}

TEST_P(SpaceCostsTest, EvictionReadsFewOfTheDeadRows) {
  count_sizes();
  fill(0, "{tag}dead", kManyKeys);
  erase(0, "{tag}dead", kManyKeys);
  fill(0, "{tag}", 200);
  EXPECT_LT(reads_per_eviction(20, EvictionOrder::kLeastRecent, false), kMaxReadsPerEviction);
}

TEST_P(SpaceCostsTest, EvictionFindsRareKeysOfASlotThatHasNoList) {
  count_sizes();
  fill(0, "{tag}lasting", kManyKeys);
  fill(0, "{tag}", KeySampler::kMaxListedInSlot + 1, kHourMs);
  erase(0, "{tag}", KeySampler::kMaxListedInSlot);
  EXPECT_NE(reads_per_eviction(1, EvictionOrder::kLeastRecent, true), UINT64_MAX);
  EXPECT_EQ(keyspace_->expiring_count(0), 0U);
}

// --- Purges --------------------------------------------------------------------------------------

TEST_P(SpaceCostsTest, PurgeScanLeavesOutWhatItIsToldToSkip) {
  fill(0, "k", kManyKeys);
  write([](Tick& tick) { put_fields(tick, 0, "{dead0}hash", 500); });
  fill(0, "dead", 1);
  erase(0, "dead", 1);
  const SlotRanges slot{{slot_of("dead0"), slot_of("dead0")}};
  const SkippedRows skipped{.slots = SlotRanges::all().difference(slot), .parts = slot};
  engine_.work = {};
  const Result<PurgeScan> dead =
      scan_purgeable(*keyspace_, 0, kSlotCount - 1, keyspace_->latest_stamp(), {}, 10, skipped);
  EXPECT_EQ(dead->rows.size(), 1U);
  EXPECT_EQ(dead->next, "");
  EXPECT_LT(engine_.work.reads, 10U);
}

TEST_P(SpaceCostsTest, PartsOfDeletedAndExpiredValuesMayBeDead) {
  write([&](Tick& tick) {
    for (const char* key : {"alive", "deleted", "expired"}) put_fields(tick, 0, key, 12);
    tick.set_expiry(0, "expired", clock_.wall_ms() + 10);
  });
  write([](Tick& tick) { tick.erase(0, "deleted"); });
  clock_.advance_ms(20);
  expire();
  std::map<uint16_t, PartsInSlot> by_slot;
  ASSERT_TRUE(count_listed_parts(*keyspace_, &by_slot).ok());
  EXPECT_EQ(by_slot[slot_of("alive")].listed, 12U);
  EXPECT_FALSE(by_slot[slot_of("alive")].may_have_dead);
  EXPECT_TRUE(by_slot[slot_of("deleted")].may_have_dead);
  EXPECT_TRUE(by_slot[slot_of("expired")].may_have_dead);
}

}  // namespace
}  // namespace syntropy::testing
