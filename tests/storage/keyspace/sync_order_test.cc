// What is synced before it is told or acted on; and that a sync says nothing of what was written
// while it was under way.
#include <gtest/gtest.h>

#include <atomic>
#include <future>
#include <memory>
#include <optional>
#include <string>

#include "storage/engine/durability.h"
#include "storage/keyspace/keyspace.h"
#include "storage/keyspace/purge.h"
#include "storage/keyspace/tick.h"
#include "storage/upkeep/active_expiry.h"
#include "tests/support/engine_helpers.h"
#include "tests/support/hooked_engine.h"
#include "tests/support/manual_clock.h"

namespace syntropy {
namespace {

using testing::HookedEngine;
using testing::ManualClock;

// --- who waits for a sync ------------------------------------------------------------------------

class SyncedTicks {
 public:
  explicit SyncedTicks(SyncPolicy policy)
      : durability_(std::in_place, engine, clock, policy, none()) {
    clock.advance_ms(1);  // 0 stands for no time
  }

  /// One tick; the point that its replies wait for.
  Durability::Point write(std::string_view key) {
    EXPECT_TRUE(testing::put(engine, key, "v").ok());
    const Result<Durability::Point> point = durability_->end_tick(true);
    EXPECT_TRUE(point.ok());
    return point.ok() ? *point : 0;
  }
  Status wait(Durability::Point point) {
    std::promise<Status> answer;
    durability_->await(point, 1, [&](const Status& status) { answer.set_value(status); });
    return answer.get_future().get();
  }
  bool is_durable(std::string_view key) {
    std::string value;
    return engine.get_durable(key, &value).ok();
  }
  void end() { durability_.reset(); }
  Durability& durability() { return *durability_; }

  HookedEngine engine;
  ManualClock clock;

 private:
  static Durability::Events none() { return {}; }

  std::optional<Durability> durability_;
};

TEST(SyncOrder, WhatIsWrittenDuringASyncWaitsForTheNextOne) {
  SyncedTicks ticks(SyncPolicy::kAlways);
  std::promise<Durability::Point> late;
  std::atomic<int> syncs{0};
  ticks.engine.synced = [&] {
    if (++syncs == 1) late.set_value(ticks.write("late"));
  };
  ASSERT_TRUE(ticks.wait(ticks.write("first")).ok());
  ASSERT_TRUE(ticks.wait(late.get_future().get()).ok());
  EXPECT_TRUE(ticks.is_durable("late"));
  ticks.end();
}

TEST(SyncOrder, WhatIsWrittenDuringARecoveryWaitsForTheNextSync) {
  SyncedTicks ticks(SyncPolicy::kAlways);
  std::promise<Durability::Point> late;
  ticks.engine.recovered = [&] { late.set_value(ticks.write("late")); };
  const Durability::Point first = ticks.write("first");
  ticks.engine.fail_next_sync(Status::io_error("injected"));
  EXPECT_FALSE(ticks.wait(first).ok());
  ASSERT_TRUE(ticks.wait(late.get_future().get()).ok());
  EXPECT_TRUE(ticks.is_durable("first"));
  EXPECT_TRUE(ticks.is_durable("late"));
  ticks.end();
}

TEST(SyncOrder, WhoAsksForASyncHasItWhateverThePolicy) {
  for (const SyncPolicy policy :
       {SyncPolicy::kAlways, SyncPolicy::kEverySecond, SyncPolicy::kNever}) {
    SyncedTicks ticks(policy);
    ticks.write("k");
    ASSERT_TRUE(ticks.durability().sync_now().ok());
    EXPECT_TRUE(ticks.is_durable("k"));
  }
}

TEST(SyncOrder, TheEndSyncsWhatIsLeftUnlessNobodyCares) {
  for (const SyncPolicy policy : {SyncPolicy::kEverySecond, SyncPolicy::kNever}) {
    SyncedTicks ticks(policy);
    ticks.write("k");
    ticks.end();
    EXPECT_EQ(ticks.is_durable("k"), policy != SyncPolicy::kNever);
  }
}

// So that no more than two seconds can be lost, however long a sync takes.
TEST(SyncOrder, EverySecondAWriterWaitsWhenTheOldestWriteIsUnsyncedForTooLong) {
  SyncedTicks ticks(SyncPolicy::kEverySecond);
  Durability::Point in_time = 1;
  Durability::Point overdue = 0;
  uint64_t syncs = 0;
  do {  // The thread may sync in the midst of it; then it shows nothing.
    ASSERT_TRUE(ticks.durability().sync_now().ok());
    syncs = ticks.engine.syncs();
    ticks.write("oldest");
    ticks.clock.advance_ms(1500);
    in_time = ticks.write("k");
    ticks.clock.advance_ms(1);
    overdue = ticks.write("k");
  } while (ticks.engine.syncs() != syncs);
  EXPECT_EQ(in_time, 0u);
  EXPECT_NE(overdue, 0u);
}

// --- what compaction may remove ------------------------------------------------------------------

class SyncedStore {
 public:
  SyncedStore() { open(); }

  void open() {
    keyspace.reset();
    KeyspaceOptions options;
    options.databases = 2;
    options.new_writer_id = 7;
    keyspace = std::move(*Keyspace::open(engine, clock, purge, options));
  }
  void lose_power() {
    keyspace.reset();
    engine.lose_unsynced();
    open();
  }

  void put(uint16_t db, std::string_view key, uint64_t ttl_ms = 0) {
    Tick tick(*keyspace);
    tick.begin_command(clock.wall_ms(), ReadTier::kDisk);
    tick.begin_write();
    tick.put(db, key, RowKind::kString, "v", ttl_ms == 0 ? 0 : clock.wall_ms() + ttl_ms);
    ASSERT_TRUE(tick.commit().ok());
  }
  void flush(uint16_t db) {
    Tick tick(*keyspace);
    tick.begin_command(clock.wall_ms(), ReadTier::kDisk);
    tick.begin_write();
    tick.flush_db(db);
    ASSERT_TRUE(tick.commit().ok());
  }
  bool has(uint16_t db, std::string_view key) {
    Tick tick(*keyspace);
    tick.begin_command(clock.wall_ms(), ReadTier::kDisk);
    return tick.get(db, key).has_value();
  }
  /// Whether the next compaction removes the row.
  bool may_go(uint16_t db, std::string_view key) {
    std::string row_key;
    encode_row_key(db, key, {}, &row_key);
    return purge.may_drop(row_key, *testing::get(engine, row_key));
  }

  ManualClock clock;
  PurgePolicy purge{PurgePolicy::Mode::kImmediate};
  HookedEngine engine{&purge};
  std::unique_ptr<Keyspace> keyspace;
};

TEST(SyncOrder, CompactionTakesFlushedRowsOnlyOnceTheFlushIsDurable) {
  SyncedStore store;
  store.put(0, "k");
  ASSERT_TRUE(store.engine.sync().ok());
  store.flush(0);
  store.engine.fail_next_sync(Status::io_error("injected"));
  EXPECT_FALSE(store.keyspace->settle_purge().ok());
  EXPECT_FALSE(store.may_go(0, "k"));
  ASSERT_TRUE(store.engine.recover().ok());

  store.engine.syncing = [&] { EXPECT_FALSE(store.may_go(0, "k")); };
  ASSERT_TRUE(store.keyspace->settle_purge().ok());
  EXPECT_TRUE(store.may_go(0, "k"));
  store.lose_power();
  EXPECT_FALSE(store.has(0, "k"));
}

TEST(SyncOrder, AFlushThatComesDuringTheSyncIsSettledByTheNextOne) {
  SyncedStore store;
  store.put(0, "k");
  store.put(1, "k");
  store.flush(0);
  store.engine.synced = [&] { store.flush(1); };
  ASSERT_TRUE(store.keyspace->settle_purge().ok());
  EXPECT_TRUE(store.may_go(0, "k"));
  EXPECT_FALSE(store.may_go(1, "k"));
  store.engine.synced = nullptr;
  ASSERT_TRUE(store.keyspace->settle_purge().ok());
  EXPECT_TRUE(store.may_go(1, "k"));
}

TEST(SyncOrder, CompactionTakesNoRowThatWasAliveInAnOpenSnapshot) {
  SyncedStore store;
  store.put(0, "flushed");
  store.put(1, "expired", 10);
  store.put(1, "later", 20);
  std::optional<FrozenRows> older = store.keyspace->freeze({});
  store.flush(0);
  store.clock.advance_ms(30);
  ASSERT_TRUE(expire_due(*store.keyspace, store.clock.wall_ms(), 10).ok());
  for (int second = 0; second < 3; ++second) EXPECT_FALSE(*store.keyspace->settle_purge());
  EXPECT_FALSE(store.may_go(0, "flushed") || store.may_go(1, "expired"));

  // Snapshots that follow each other without a gap don't keep the rows for ever.
  const FrozenRows newer = store.keyspace->freeze({});
  older.reset();
  ASSERT_TRUE(store.keyspace->settle_purge().ok());
  EXPECT_TRUE(store.may_go(0, "flushed") && store.may_go(1, "expired"));
}

TEST(SyncOrder, ALongReadKeepsTheRowsOfAFlushToo) {
  SyncedStore store;
  store.put(0, "k");
  Tick reader(*store.keyspace);
  reader.begin_command(store.clock.wall_ms(), ReadTier::kDisk);
  reader.begin_shared();
  ASSERT_TRUE(reader.long_command().allow_read(UINT32_MAX));
  store.flush(0);
  ASSERT_TRUE(store.keyspace->settle_purge().ok());
  ASSERT_TRUE(store.engine.compact({}, {}, nullptr).ok());
  EXPECT_TRUE(reader.get(0, "k").has_value());
}

TEST(SyncOrder, RowsThatExpireDuringTheSyncAreSettledByTheNextOne) {
  SyncedStore store;
  store.put(0, "one", 10);
  store.put(0, "two", 20);
  store.put(0, "three", 30);
  const auto expire_one = [&] {
    store.clock.advance_ms(11);
    EXPECT_EQ(*expire_due(*store.keyspace, store.clock.wall_ms(), 10), 1u);
  };
  expire_one();
  expire_one();
  store.engine.synced = expire_one;
  ASSERT_TRUE(store.keyspace->settle_purge().ok());
  EXPECT_TRUE(store.may_go(0, "one"));
  EXPECT_FALSE(store.may_go(0, "two")) << "others of its millisecond may still be counted";
  store.engine.synced = nullptr;
  ASSERT_TRUE(store.keyspace->settle_purge().ok());
  EXPECT_TRUE(store.may_go(0, "two"));
  EXPECT_FALSE(store.may_go(0, "three"));
}

TEST(SyncOrder, ACleanEndMakesEverythingDurable) {
  SyncedStore store;
  store.put(0, "k");
  ASSERT_TRUE(store.keyspace->mark_clean().ok());
  store.lose_power();
  EXPECT_TRUE(store.has(0, "k"));
}

}  // namespace
}  // namespace syntropy
