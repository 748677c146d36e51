// The transactions of a replaced primary are merged whole, or set aside whole.
#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <vector>

#include "storage/row/counter.h"
#include "storage/types/collection_reader.h"
#include "tests/server/cluster/cluster_scene.h"
#include "tests/simulation/feed_clients.h"
#include "tests/support/feed_copy.h"

namespace syntropy {
namespace {

using testing::SimNode;

// Node 3 replicates node 0, which owns the slot of the tag "b".
class SetAsideTest : public testing::ClusterScene {
 protected:
  static constexpr TimeMs kLongMs = 30'000;
  using Keys = std::vector<std::string>;

  void SetUp() override {
    settings_.sync = SyncPolicy::kEverySecond;
    form(3, 4);
  }

  static void transact(SimNode& at, const Keys& written, const Keys& read = {}) {
    const Status done = at.write(at.generation(), [&](Tick& tick) {
      Unit unit;
      for (const std::string& key : read) unit.note_key({0, key}, /*is_written=*/false);
      for (const std::string& key : written) {
        tick.put(0, key, RowKind::kString, at.name(), 0);
        unit.note_key({0, key}, /*is_written=*/true);
      }
      if (tick.wants_units()) tick.add_unit(unit);
    });
    ASSERT_TRUE(done.ok());
  }
  void fail_over() {
    node(0).kill();
    ASSERT_TRUE(run_until([&] { return node(3).serves(0); }, kLongMs));
    heal(0);
  }
  void make_conflict() {
    cut_off(0);
    transact(node(0), {"{b}a", "{b}b"});
    fail_over();
    transact(node(3), {"{b}a", "{b}c"});
  }
  bool has_rejoined() { return node(0).membership().primary() && at_rest(); }
  void rejoin() {
    node(0).start();
    ASSERT_TRUE(run_until([&] { return has_rejoined(); }, kLongMs));
  }
};

TEST_F(SetAsideTest, TransactionWithoutAConflictAppearsAtOnce) {
  Keys keys;
  for (int i = 0; i < 3000; ++i) keys.push_back("{b}" + std::to_string(i));
  cut_off(0);
  transact(node(0), keys);
  fail_over();
  node(0).start();
  ASSERT_TRUE(run_until([&] { return node(3).keyspace().key_count(0) != 0; }, kLongMs));
  EXPECT_EQ(node(3).keyspace().key_count(0), keys.size());
  EXPECT_TRUE(node(3).set_aside().empty());
}

// An expired row isn't set aside. But the old primary's readers have dropped the key.
TEST_F(SetAsideTest, AFeedRepeatsAKeyThatHasExpiredOnlyAtTheReplacedPrimary) {
  const auto expire_in = [](SimNode& at, uint64_t ms) {
    const auto set = [&](Tick& tick) {
      EXPECT_TRUE(tick.set_expiry(0, "{b}a", tick.now_ms() + ms));
    };
    EXPECT_TRUE(at.write(at.generation(), set).ok());
  };
  ASSERT_TRUE(node(0).write(node(0).generation(), testing::create_simulated_feeds).ok());
  transact(node(0), {"{b}a"});
  ASSERT_TRUE(run_until([&] { return node(3).keyspace().key_count(0) == 1; }, kLongMs));
  cut_off(0);
  expire_in(node(0), 1);
  fail_over();
  expire_in(node(3), 100 * kLongMs);
  rejoin();
  std::vector<FeedItem> entries = testing::read_feed(node(3).keyspace(), 0, testing::kWholeFeed);
  std::erase_if(entries, [](const FeedItem& entry) {
    return testing::field_of(entry, "key").empty() ||
           testing::field_of(entry, "cause") == "snapshot";
  });
  ASSERT_FALSE(entries.empty());
  EXPECT_EQ(testing::field_of(entries.back(), "event"), "set");
  EXPECT_EQ(testing::field_of(entries.back(), "value"), node(0).name());
}

// Nodes 1 and 2 replicate node 0.
class SetAsideInOneShardTest : public SetAsideTest {
 protected:
  void SetUp() override { form(1, 3); }
};

TEST_F(SetAsideInOneShardTest, OnlyMemberAfterATakeoverHandsOverItsTransactionsWhole) {
  cut_off(1);
  run(5000);
  ASSERT_TRUE(node(1).membership().fail_over(FailoverMode::kTakeover, node(1).now()).ok());
  run(1000);
  ASSERT_EQ(node(1).membership().group().leadership().config.members.size(), 1u);
  transact(node(1), {"{b}a", "{b}b"});
  ASSERT_TRUE(node(2).membership().fail_over(FailoverMode::kDefault, node(2).now()).ok());
  ASSERT_TRUE(run_until([&] { return node(2).serves(0); }, kLongMs));
  transact(node(2), {"{b}a", "{b}c"});
  heal(1);
  ASSERT_TRUE(run_until([&] { return node(1).membership().primary() && at_rest(); }, kLongMs));
  EXPECT_FALSE(has_row(node(2), "{b}b"));
  EXPECT_EQ(node(2).set_aside().size(), 1u);
}

TEST_F(SetAsideTest, TransactionWithAHigherVersionStillConflicts) {
  ASSERT_TRUE(put(node(0), "{b}shared").ok());
  run(100);
  cut_off(0);
  node(0).clock().jump_to_ms(25'000);
  transact(node(0), {"{b}a", "{b}b"});
  fail_over();
  transact(node(3), {"{b}a", "{b}c"});
  rejoin();
  EXPECT_FALSE(has_row(node(3), "{b}b"));
}

TEST_F(SetAsideTest, WhatHasReadAConflictingWriteIsSetAsideWithIt) {
  cut_off(0);
  transact(node(0), {"{b}a", "{b}b"}, {"{b}shared"});
  transact(node(0), {"{b}c"}, {"{b}b"});
  transact(node(0), {"{b}d"}, {"{b}shared"});
  fail_over();
  ASSERT_TRUE(put(node(3), "{b}a").ok());
  rejoin();
  for (const size_t index : {0u, 3u}) {
    EXPECT_FALSE(has_row(node(index), "{b}b") || has_row(node(index), "{b}c"));
    EXPECT_TRUE(has_row(node(index), "{b}a") && has_row(node(index), "{b}d"));
    ASSERT_EQ(node(index).set_aside().size(), 1u);
    EXPECT_EQ(node(index).set_aside()[0].units.size(), 2u);
  }
}

TEST_F(SetAsideTest, TombstoneThatOnlyTheOldPrimaryHasPurgedIsNoConflict) {
  ASSERT_TRUE(put(node(0), "{b}a").ok() && erase(node(0), "{b}a").ok());
  ASSERT_TRUE(run_until([&] { return !has_row(node(0), "{b}a"); }, kLongMs));
  cut_off(0);
  transact(node(0), {"{b}b"}, {"{b}a"});
  fail_over();
  ASSERT_TRUE(has_row(node(3), "{b}a"));
  rejoin();
  EXPECT_TRUE(has_row(node(3), "{b}b"));
}

TEST_F(SetAsideTest, NodeThatDiscardsRowsStillTellsWhatItHasPurged) {
  ASSERT_TRUE(put(node(0), "{b}deleted").ok());
  run(2000);
  auto older = node(0).copy_disk();
  ASSERT_TRUE(erase(node(0), "{b}deleted").ok());
  transact(node(0), {"{b}a", "{b}b"});
  ASSERT_TRUE(run_until([&] { return !has_row(node(3), "{b}deleted"); }, kLongMs));
  cut_off(3);
  node(0).kill();
  node(0).replace_disk(std::move(older));
  node(0).start();
  ASSERT_TRUE(run_until([&] { return node(0).serves(0) && node(0).cluster().settled(); }, kLongMs));
  ASSERT_TRUE(put(node(0), "{b}a").ok());
  heal(3);
  ASSERT_TRUE(run_until([&] { return !has_row(node(3), "{b}b") && at_rest(); }, kLongMs));
  EXPECT_FALSE(has_row(node(0), "{b}deleted"));
}

TEST_F(SetAsideTest, WriteOnAnOlderDiskMeetsADeletionThatWasPurged) {
  const auto count = [&](std::string_view field) {
    return node(0).write(node(0).generation(), [&](Tick& tick) {
      ElementChange change{field, ElementChange::What::kCount, {}, 0, 1};
      tick.change_elements(0, "{b}hash", RowKind::kHash, {&change, 1});
      ASSERT_TRUE(tick.increment(0, "{b}counter", 1).ok());
    });
  };
  ASSERT_TRUE(count("deleted").ok());
  run(2000);
  auto older = node(0).copy_disk();
  ASSERT_TRUE(erase(node(0), "{b}counter").ok() && erase(node(0), "{b}hash").ok());
  // The log forgets the tombstones too.
  for (const uint64_t end = node(0).log().offset() + 4 * settings_.backlog_bytes;
       node(0).log().offset() < end; run(1)) {
    ASSERT_TRUE(put(node(0), "{b}other").ok());
  }
  ASSERT_TRUE(run_until(
      [&] { return !has_row(node(3), "{b}counter") && !has_row(node(3), "{b}hash"); }, kLongMs));
  cut_off(3);
  node(0).kill();
  node(0).replace_disk(std::move(older));
  node(0).start();
  ASSERT_TRUE(run_until([&] { return node(0).serves(0) && node(0).cluster().settled(); }, kLongMs));
  ASSERT_TRUE(count("later").ok());
  heal(3);
  ASSERT_TRUE(run_until([&] { return has_row(node(3), "{b}hash") && at_rest(); }, kLongMs));
  for (const size_t index : {0u, 3u}) {
    Tick tick(node(index).keyspace());
    tick.begin_command(0, ReadTier::kDisk);
    CollectionReader hash(tick, 0, "{b}hash", RowKind::kHash);
    EXPECT_FALSE(hash.find("deleted"));
    EXPECT_TRUE(hash.find("later"));
    EXPECT_EQ(*counter_value(*tick.get(0, "{b}counter")), 2);
  }
  const std::vector<SetAsideEntry> entries = node(3).set_aside();
  ASSERT_EQ(entries.size(), 1u);
  EXPECT_EQ(entries[0].rows.at(0).first, row_key_of("{b}counter"));
}

TEST_F(SetAsideTest, PrimaryWithoutItsHistorySetsNothingAsideThatItHas) {
  transact(node(0), {"{b}a", "{b}b"});
  ASSERT_TRUE(run_until([&] { return has_row(node(3), "{b}b"); }, kLongMs));
  node(0).kill();
  ASSERT_TRUE(LogApplier(node(3).keyspace()).begin_discard().ok());
  ASSERT_TRUE(node(3).membership().fail_over(FailoverMode::kTakeover, node(3).now()).ok());
  ASSERT_TRUE(run_until([&] { return node(3).serves(0); }, kLongMs));
  ASSERT_TRUE(put(node(3), "{b}a").ok());
  rejoin();
  EXPECT_TRUE(node(3).set_aside().empty());
}

TEST_F(SetAsideTest, ReplicaWhoseFirstCopyBreaksOffHasNothingSetAsideThatThePrimaryHas) {
  transact(node(0), {"{b}a", "{b}b"});
  ASSERT_TRUE(run_until([&] { return has_row(node(3), "{b}b"); }, kLongMs));
  cut_off(3);
  LogRecordBuilder copied;
  ASSERT_TRUE(UnitTable::walk(node(3).engine(), nullptr, 0, [&](auto key, auto value) {
                copied.add_unit_record(key, value);
                return Status();
              }).ok());
  // The primary has lost the end of the log from which the replica has copied.
  const LogPoint lost{node(0).log().position().lineage(), node(0).log().offset() + 1'000'000};
  ASSERT_TRUE(LogApplier(node(3).keyspace()).follow({}, 0, lost, {}, *copied.take()).ok());
  node(3).kill();
  transact(node(0), {"{b}a", "{b}c"});
  heal(3);
  node(3).start();
  ASSERT_TRUE(run_until([&] { return has_row(node(3), "{b}c") && at_rest(); }, kLongMs));
  EXPECT_TRUE(node(0).set_aside().empty());
}

TEST_F(SetAsideTest, ReplicaThatIsPromotedWithCopiedTransactionsStillGetsTheRowsBeforeThem) {
  ASSERT_TRUE(put(node(0), "{b}first").ok());
  ASSERT_TRUE(run_until([&] { return has_row(node(3), "{b}first"); }, kLongMs));
  cut_off(3);
  ASSERT_TRUE(put(node(0), "{b}missed").ok());
  const LogPoint owed{node(0).log().position().lineage(), node(0).log().offset()};
  transact(node(0), {"{b}a", "{b}b"});
  LogRecordBuilder copied;
  ASSERT_TRUE(UnitTable::walk(node(0).engine(), nullptr, 0, [&](auto key, auto value) {
                copied.add_unit_record(key, value);
                return Status();
              }).ok());
  const LogPosition own = node(3).log().position();
  LogApplier applier(node(3).keyspace());
  ASSERT_TRUE(applier.follow(own.history, own.offset, owed, {}, *copied.take()).ok());
  node(0).kill();
  ASSERT_TRUE(node(3).membership().fail_over(FailoverMode::kTakeover, node(3).now()).ok());
  heal(3);
  ASSERT_TRUE(run_until([&] { return node(3).serves(0); }, kLongMs));
  EXPECT_FALSE(node(3).log().position().contains(owed));
  rejoin();
  EXPECT_TRUE(has_row(node(3), "{b}missed"));
}

TEST_F(SetAsideTest, ReplicaThatHasCopiedATransactionHandsItOverWhole) {
  node(3).kill();
  for (const std::string& key : keys_in({{0, 5000}}, 3000)) ASSERT_TRUE(put(node(0), key).ok());
  run(2000);
  auto older = node(0).copy_disk();
  transact(node(0), {"{b}a", "{b}b"});
  node(3).start();
  ASSERT_TRUE(run_until([&] { return has_row(node(3), "{b}b"); }, kLongMs));
  node(3).kill();
  node(0).kill();
  node(0).replace_disk(std::move(older));
  node(0).start();
  ASSERT_TRUE(run_until([&] { return node(0).serves(0) && node(0).cluster().settled(); }, kLongMs));
  ASSERT_TRUE(put(node(0), "{b}a").ok());
  node(3).start();
  ASSERT_TRUE(run_until([&] { return !has_row(node(3), "{b}b") && at_rest(); }, kLongMs));
  EXPECT_EQ(node(0).set_aside().at(0).units.size(), 1u);
}

TEST_F(SetAsideTest, ReturningNodeGoesFromOneWholeStateToTheOther) {
  make_conflict();
  node(0).start();
  ASSERT_TRUE(run_until([&] { return !has_row(node(0), "{b}b"); }, kLongMs));
  EXPECT_TRUE(has_row(node(0), "{b}a") && has_row(node(0), "{b}c"));
}

TEST_F(SetAsideTest, NodeThatIsPromotedWithItsTransactionDeclinesTheEntryForIt) {
  make_conflict();
  node(0).start();
  ASSERT_TRUE(run_until([&] { return node(3).keyspace().set_aside().entries != 0; }, kLongMs));
  node(3).kill();
  ASSERT_TRUE(node(0).membership().fail_over(FailoverMode::kTakeover, node(0).now()).ok());
  ASSERT_TRUE(run_until([&] { return node(0).serves(0); }, kLongMs));
  node(3).start();
  ASSERT_TRUE(run_until([&] { return node(3).membership().primary() && at_rest(); }, kLongMs));
  for (const size_t index : {0u, 3u}) {
    EXPECT_TRUE(has_row(node(index), "{b}b"));
    for (const SetAsideEntry& entry : node(index).set_aside()) {
      for (const Unit& unit : entry.units) EXPECT_FALSE(unit.keys.contains({0, "{b}b"}));
    }
  }
}

TEST_F(SetAsideTest, TransactionThatComesBackThroughAnotherPrimaryIsNotSetAside) {
  cut_off(0);
  transact(node(0), {"{b}a", "{b}b"});
  fail_over();
  node(0).start();
  ASSERT_TRUE(run_until([&] { return has_row(node(3), "{b}b"); }, kLongMs));
  cut_off(3);
  transact(node(3), {"{b}a", "{b}c"});
  node(3).kill();
  ASSERT_TRUE(node(0).membership().fail_over(FailoverMode::kTakeover, node(0).now()).ok());
  ASSERT_TRUE(run_until([&] { return node(0).serves(0); }, kLongMs));
  ASSERT_TRUE(put(node(0), "{b}a").ok());
  heal(3);
  node(3).start();
  ASSERT_TRUE(run_until([&] { return node(3).membership().primary() && at_rest(); }, kLongMs));
  EXPECT_TRUE(has_row(node(0), "{b}b"));
  const std::vector<SetAsideEntry> entries = node(0).set_aside();
  ASSERT_EQ(entries.size(), 1u);
  ASSERT_EQ(entries[0].units.size(), 1u);
  EXPECT_TRUE(entries[0].units[0].keys.contains({0, "{b}c"}));
}

// The primary has lost its clock with its disk, and nobody who knows that clock is within reach.
TEST_F(SetAsideTest, WriteBelowTheWatermarkIsSetAside) {
  auto older = node(0).copy_disk();
  run(30'000);
  ASSERT_TRUE(put(node(0), "{b}deleted").ok() && erase(node(0), "{b}deleted").ok());
  run(100);
  ASSERT_TRUE(run_until([&] { return !has_row(node(3), "{b}deleted"); }, kLongMs));
  for (const auto& one : nodes_) one->kill();
  node(0).replace_disk(std::move(older));
  for (const size_t index : {0u, 1u, 2u}) {
    node(index).clock().jump_to_ms(-3'600'000);
    node(index).start();
  }
  ASSERT_TRUE(run_until([&] { return node(0).serves(0) && node(0).cluster().settled(); }, kLongMs));
  ASSERT_TRUE(put(node(0), "{b}late").ok());
  node(0).kill();
  node(3).start();
  ASSERT_TRUE(node(3).membership().fail_over(FailoverMode::kTakeover, node(3).now()).ok());
  ASSERT_TRUE(run_until([&] { return node(3).serves(0); }, kLongMs));
  rejoin();
  EXPECT_FALSE(has_row(node(3), "{b}late"));
  const std::vector<SetAsideEntry> entries = node(3).set_aside();
  ASSERT_EQ(entries.size(), 1u);
  EXPECT_EQ(entries[0].rows.at(0).first, row_key_of("{b}late"));
}

TEST_F(SetAsideTest, EntryIsDurableBeforeTheRowsAreRemoved) {
  make_conflict();
  node(0).start();
  ASSERT_TRUE(run_until([&] { return !has_row(node(0), "{b}b"); }, kLongMs));
  cut_off(3);
  node(3).lose_power();
  node(3).start();
  EXPECT_EQ(node(3).set_aside().size(), 1u);
}

TEST_F(SetAsideTest, AtTheLimitTheNodeKeepsItsRowsAndWaits) {
  make_conflict();
  node(3).keyspace().shared().set_aside.bytes = kMaxSetAsideBytes;
  node(0).start();
  EXPECT_FALSE(run_until([&] { return has_rejoined(); }, 5000));
  EXPECT_TRUE(has_row(node(0), "{b}b"));
  EXPECT_FALSE(has_row(node(3), "{b}b"));
  ASSERT_TRUE(count_set_aside(node(3).keyspace()).ok());
  EXPECT_TRUE(run_until([&] { return has_rejoined(); }, kLongMs));
}

TEST_F(SetAsideTest, ShardKeepsItsLastSlotsUntilItsEntriesAreDropped) {
  make_conflict();
  rejoin();
  const auto moves_all = [&] {
    node(3).cluster().mover().start(node(3).membership().epochs().slots, node(1).id());
    return run_until([&] { return node(1).serves(0); }, 5000);
  };
  ASSERT_FALSE(moves_all());
  const auto drop = [](Tick& tick) { (void)drop_set_aside(tick, list_set_aside(tick)->at(0).id); };
  ASSERT_TRUE(node(3).write(node(3).generation(), drop).ok());
  run(1000);
  ASSERT_TRUE(moves_all());
  run(10'000);
  EXPECT_EQ(node(1).cluster().replication().mended_rows, 0u);
}

}  // namespace
}  // namespace syntropy
