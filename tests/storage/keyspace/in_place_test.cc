// Changes in place, on a node's own engine: what they cost, and what readers see meanwhile.
#include <gtest/gtest.h>

#include <atomic>
#include <functional>
#include <memory>
#include <set>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "storage/keyspace/commit/commit_view.h"
#include "storage/keyspace/memo/row_memo.h"
#include "storage/keyspace/size_ledger.h"
#include "storage/keyspace/tick.h"
#include "storage/row/local_keys.h"
#include "storage/row/part_records.h"
#include "storage/row/score.h"
#include "storage/types/cardinality.h"
#include "storage/types/collection_reader.h"
#include "storage/types/hash.h"
#include "storage/types/ordered_reader.h"
#include "storage/types/string_reader.h"
#include "storage/upkeep/size_census.h"
#include "tests/storage/keyspace/in_place_store.h"
#include "tests/support/engine_helpers.h"
#include "tests/support/manual_clock.h"
#include "tests/support/memory_disk.h"

namespace syntropy {
namespace {

class InPlaceTest : public ::testing::Test {
 protected:
  InPlaceTest() {
    disk_.kill();
    disk_.options().buffer_bytes = uint64_t{64} << 20;
    EXPECT_TRUE(disk_.open().ok());
    EXPECT_TRUE(disk_.engine().flush().ok());
    store_.emplace(disk_.engine(), clock_, size_t{128} << 20);
    write([](Tick& tick) {
      for (int i = 0; i < 50; ++i)
        put_field(tick, "hash", std::to_string(i), std::string(100, 'a'));
      tick.put(0, "string", RowKind::kString, std::string(100'000, 's'), 0);
      (void)tick.increment(0, "counter", 1);
    });
  }

  void write(const TickBody& body) { ASSERT_TRUE(store_->write(body)); }
  // Where the end of the key's row lies in memory.
  const void* address_of(std::string_view key) {
    Tick tick(store_->keyspace());
    store_->begin(tick);
    return tick.get(0, key)->payload.end();
  }

  testing::ManualClock clock_;
  testing::MemoryDisk disk_{1, nullptr};
  std::optional<InPlaceStore> store_;
};

TEST_F(InPlaceTest, SmallChangeCopiesNoRowAndLogsLittle) {
  const uint64_t later_ms = clock_.wall_ms() + 60'000;
  write([&](Tick& tick) { tick.set_expiry(0, "string", later_ms); });
  const std::pair<std::string, TickBody> changes[] = {
      {"hash", [](Tick& tick) { put_field(tick, "hash", "25", std::string(100, 'b')); }},
      {"string", [&](Tick& tick) { tick.set_expiry(0, "string", later_ms + 1); }},
      {"counter", [](Tick& tick) { (void)tick.increment(0, "counter", 1); }}};
  for (const auto& [key, change] : changes) {
    const void* const address = address_of(key);
    const uint64_t logged_bytes = disk_.log().appended_bytes();
    write([&, &change = change](Tick& tick) {
      change(tick);
      EXPECT_LT(tick.pending_bytes(), 500U) << "the tick has a copy of the row";
    });
    EXPECT_EQ(address_of(key), address) << key;
    EXPECT_LT(disk_.log().appended_bytes() - logged_bytes, 200U) << key;
  }
}

TEST_F(InPlaceTest, ManyChangesInOneTickCopyTheRowOnceAndLogLittle) {
  const void* const address = address_of("hash");
  const uint64_t logged_bytes = disk_.log().appended_bytes();
  write([&](Tick& tick) {
    std::set<const void*> copies;
    for (const char letter : std::string_view("bcdefghijk")) {
      put_field(tick, "hash", letter % 2 == 0 ? "1" : "48", std::string(100, letter));
      tick.release_savepoints();
      store_->begin(tick);
      copies.insert(tick.get(0, "hash")->payload.end());
      EXPECT_LT(tick.pending_bytes(), 10'000U) << "the tick has two copies of the row";
    }
    EXPECT_EQ(copies.size(), 1U);
  });
  EXPECT_EQ(address_of("hash"), address);
  EXPECT_LT(disk_.log().appended_bytes() - logged_bytes, 400U);
}

// Compaction may have taken a row that a clock which was ahead let expire, while the cache still has it.
TEST(PatchChainsOfKeys, NoneBeginsAfterAClockThatWasAheadHasComeBack) {
  for (const bool was_ahead : {false, true}) {
    testing::ManualClock clock;
    testing::MemoryDisk disk(1, nullptr);
    disk.kill();
    disk.options().buffer_bytes = uint64_t{1} << 20;
    ASSERT_TRUE(disk.open().ok());
    InPlaceStore store(disk.engine(), clock, size_t{256} << 20);
    const auto write_each = [&](const std::function<void(Tick&, const std::string&)>& body) {
      for (int key = 0; key < 200; ++key)
        ASSERT_TRUE(store.write([&](Tick& tick) { body(tick, std::to_string(key)); }));
    };
    const uint64_t now_ms = clock.wall_ms();
    write_each([&](Tick& tick, const std::string& key) {
      tick.put(0, key, RowKind::kString, std::string(10'000, 'v'), key == "0" ? now_ms + 1000 : 0);
    });
    ASSERT_TRUE(disk.engine().flush().ok());
    clock.advance_ms(was_ahead ? 60'000 : 0);
    ASSERT_TRUE(store.write([](Tick& tick) { tick.drain_expired(10); }));
    clock.set_wall_ms(now_ms);
    write_each([&](Tick& tick, const std::string& key) { tick.set_expiry(0, key, now_ms + 500); });
    EXPECT_NE(disk.chained_bytes(), 0U) << "no clock can have killed a row without an expiry";
    ASSERT_TRUE(disk.engine().flush().ok());
    write_each([&](Tick& tick, const std::string& key) { tick.set_expiry(0, key, now_ms + 5000); });
    EXPECT_EQ(disk.chained_bytes() == 0, was_ahead);
  }
}

TEST_F(InPlaceTest, RowOfASnapshotGetsAnIndex) {
  const std::unique_ptr<Tick> reader = store_->begin_long_read();
  write([](Tick& tick) { put_field(tick, "hash", "7", "new"); });
  EXPECT_TRUE(CollectionReader(*reader, 0, "hash", RowKind::kHash).find("7"));
  EXPECT_EQ(reader->store().rows().located().row->memo().size(), ElementIndex::bytes_for(50));
}

TEST_F(InPlaceTest, RowKeepsItsIndexWhileItGrowsAndGetsOneAfterARead) {
  const auto indexed_elements = [&] {
    Tick tick(store_->keyspace());
    store_->begin(tick);
    EXPECT_TRUE(tick.get(0, "hash"));
    return tick.store().rows().located().row->memo().size() / ElementIndex::kBytesPerElement;
  };
  for (size_t count = 51; count <= 60; ++count) {
    write([&](Tick& tick) { put_field(tick, "hash", std::to_string(count), "new"); });
    EXPECT_EQ(indexed_elements(), count);
  }
  write([&](Tick& tick) { tick.set_expiry(0, "hash", clock_.wall_ms() + 60'000); });
  EXPECT_EQ(indexed_elements(), 60U);

  store_->keyspace().set_row_cache_bytes(0);
  store_->keyspace().set_row_cache_bytes(size_t{128} << 20);
  EXPECT_EQ(indexed_elements(), 0U);
  write(
      [](Tick& tick) { EXPECT_TRUE(CollectionReader(tick, 0, "hash", RowKind::kHash).find("7")); });
  EXPECT_EQ(indexed_elements(), 60U);
}

TEST_F(InPlaceTest, LongReadSharesCachedRowsThatAreAsOldAsItsSnapshot) {
  ASSERT_TRUE(disk_.engine().flush().ok());
  const std::unique_ptr<Tick> reader = store_->begin_long_read();
  EXPECT_EQ(reader->get(0, "string")->payload.end(), address_of("string"));

  // A check or a backup must read what is stored.
  Tick checker(store_->keyspace());
  store_->begin(checker);
  checker.read_from(*reader->long_command().snapshot(), clock_.wall_ms());
  EXPECT_NE(checker.get(0, "string")->payload.end(), address_of("string"));
}

TEST_F(InPlaceTest, LongReadTakesNoNewerRowFromTheCache) {
  const auto value_in = [](Tick& tick) {
    return std::string(CollectionReader(tick, 0, "hash", RowKind::kHash).find("7")->payload);
  };
  const std::unique_ptr<Tick> first = store_->begin_long_read();
  const std::unique_ptr<Tick> second = store_->begin_long_read();
  write([](Tick& tick) { put_field(tick, "hash", "7", "new"); });
  EXPECT_EQ(value_in(*first), std::string(100, 'a'));

  // The cache gets the new row again, as a copy from the tables.
  ASSERT_TRUE(disk_.engine().flush().ok());
  store_->keyspace().set_row_cache_bytes(0);
  store_->keyspace().set_row_cache_bytes(size_t{128} << 20);
  write([&](Tick& tick) { EXPECT_EQ(value_in(tick), "new"); });
  EXPECT_EQ(value_in(*second), std::string(100, 'a'));
}

TEST_F(InPlaceTest, ListenerThatComesDuringTheCommitLearnsOfTheKey) {
  struct LateListener final : CommitListener {
    explicit LateListener(KeyInterest& wanted) : interest(wanted) {}
    void committing(const CommitView&) override { ++interest.in_events; }
    void committed(const CommitView& commit, bool) override {
      changed = commit.key_changes().changed;
    }
    KeyInterest& interest;
    std::vector<std::string> changed;
  } listener(store_->keyspace().interest());
  store_->keyspace().listeners().add(&listener);
  write([](Tick& tick) { put_field(tick, "hash", "25", std::string(100, 'b')); });
  store_->keyspace().listeners().remove(&listener);
  EXPECT_EQ(listener.changed, std::vector<std::string>{"hash"});
}

// Beside a listener of events and the ledger of sizes.
class WatchedInPlaceTest : public InPlaceTest, private CommitListener {
 protected:
  WatchedInPlaceTest() {
    ++store_->keyspace().interest().in_events;
    store_->keyspace().listeners().add(this);
    ledger_.set_wanted(true);
    count_sizes();
  }
  ~WatchedInPlaceTest() override { store_->keyspace().listeners().remove(this); }

  void count_sizes() {
    ledger_.count_again();
    for (SizeCensus census(store_->keyspace()); *census.advance(100);) continue;
  }
  void run_command(const TickBody& body) {
    write([&](Tick& tick) {
      tick_ = &tick;
      tick.key_changes().are_named = true;
      body(tick);
    });
  }

  SizeLedger& ledger_ = store_->keyspace().sizes();
  size_t committed_bytes_ = 0;  // what the last command held when it was written
  std::vector<std::string> changed_;
  std::vector<std::string_view> events_;

 private:
  void committing(const CommitView&) override {
    if (tick_ != nullptr) committed_bytes_ = std::exchange(tick_, nullptr)->pending_bytes();
  }
  void committed(const CommitView& commit, bool) override {
    changed_ = commit.key_changes().changed;
    events_.clear();
    for (const KeyEvent& event : commit.key_changes().events) events_.push_back(event.name);
  }

  Tick* tick_ = nullptr;
};

TEST_F(WatchedInPlaceTest, SmallChangeOfACommandCopiesNoRow) {
  const std::pair<std::string, TickBody> changes[] = {
      {"hash", [](Tick& tick) { put_field(tick, "hash", "25", "shorter"); }},
      {"hash", [](Tick& tick) { put_field(tick, "hash", "new", "field"); }},
      {"string", [](Tick& tick) { tick.set_expiry(0, "string", tick.now_ms() + 60'000); }}};
  for (const auto& [key, change] : changes) {
    run_command([&, &key = key, &change = change](Tick& tick) {
      change(tick);
      EXPECT_TRUE(tick.will_exist(0, key));
    });
    EXPECT_LT(committed_bytes_, 1000U) << key;
    EXPECT_EQ(changed_, std::vector{key});
    EXPECT_TRUE(events_.empty()) << key;
  }
  const auto followed = std::pair(ledger_.bytes(), ledger_.keys(true));
  count_sizes();
  EXPECT_EQ(followed, std::pair(ledger_.bytes(), ledger_.keys(true)));
}

TEST_F(WatchedInPlaceTest, EventsOfARowThatChangesInPlaceAreDerived) {
  const void* const address = address_of("hash");
  write([](Tick& tick) {
    ElementChange removal{.name = "3", .what = ElementChange::What::kRemove, .value = {}};
    tick.change_elements(0, "hash", RowKind::kHash, {&removal, 1});
    put_field(tick, "hash", "4x", std::string(99, 'b'));
  });
  EXPECT_EQ(events_, (std::vector<std::string_view>{"hset", "hdel"}));
  EXPECT_EQ(address_of("hash"), address);
  write([](Tick& tick) { tick.set_expiry(0, "hash", tick.now_ms() + 60'000); });
  EXPECT_EQ(events_, std::vector<std::string_view>{"expire"});
  write([](Tick& tick) { tick.set_expiry(0, "string", tick.now_ms() + 60'000); });
  EXPECT_EQ(events_, std::vector<std::string_view>{"expire"});
}

// Two changes in one tick join the splice of the first element with that of the head.
TEST_F(WatchedInPlaceTest, RemovalOfTheFirstElementIsInTheRecord) {
  write([](Tick& tick) {
    ElementChange removal{.name = "0", .what = ElementChange::What::kRemove, .value = {}};
    tick.change_elements(0, "hash", RowKind::kHash, {&removal, 1});
    put_field(tick, "hash", "25", "other");
  });
  EXPECT_EQ(events_, (std::vector<std::string_view>{"hset", "hdel"}));
}

TEST_F(WatchedInPlaceTest, NextCommitOfTheTickDerivesItsEventsAgain) {
  write([&](Tick& tick) {
    tick.key_changes().are_named = true;
    ASSERT_TRUE(tick.commit().ok());
    store_->begin(tick);
    tick.begin_write();
    put_field(tick, "hash", "25", "other");
  });
  EXPECT_EQ(events_, std::vector<std::string_view>{"hset"});
}

TEST_F(WatchedInPlaceTest, KeyThatIsDueBeforeItsChangeIsCommittedHasExpired) {
  run_command([](Tick& tick) { tick.set_expiry(0, "hash", tick.now_ms() + 10); });
  run_command([&](Tick& tick) {
    put_field(tick, "hash", "25", std::string(100, 'b'));
    clock_.advance_ms(20);
    store_->begin(tick);
  });
  EXPECT_EQ(events_, std::vector<std::string_view>{"expired"});
}

TEST_F(WatchedInPlaceTest, KeyWhoseFieldsAllExpireHasNoExpiryOfItsOwn) {
  const std::string value(3000, 'v');
  run_command([](Tick& tick) { tick.erase(0, "hash"); });
  run_command([&](Tick& tick) {
    ElementChange field{"f", ElementChange::What::kPut, value, tick.now_ms() + 90'000};
    tick.change_elements(0, "hash", RowKind::kHash, {&field, 1});
  });
  for (const uint64_t expiry_ms : {clock_.wall_ms() + 60'000, uint64_t{0}}) {
    run_command([&](Tick& tick) { tick.set_expiry(0, "hash", expiry_ms); });
    EXPECT_EQ(ledger_.keys(true), expiry_ms != 0 ? 1U : 0U);
  }
}

// Each commit gives two rows one number.
TEST_F(InPlaceTest, LongReadsBesideAWriterSeeOneMoment) {
  const auto write_number = [&](int number) {
    write([value = std::to_string(1'000'000 + number)](Tick& tick) {
      for (const char* const key : {"hash", "other"}) put_field(tick, key, "0", value);
    });
  };
  write_number(0);
  std::atomic<bool> is_done{false};
  std::thread writer([&] {
    for (int i = 1; !is_done; ++i) write_number(i);
  });
  for (int turn = 0; turn < 2000 && !HasFailure(); ++turn) {
    const std::unique_ptr<Tick> tick = store_->begin_long_read();
    const auto number_in = [&](std::string_view key) {
      return std::string(CollectionReader(*tick, 0, key, RowKind::kHash).find("0")->payload);
    };
    const std::string first = number_in("hash");
    std::this_thread::yield();
    EXPECT_EQ(number_in("other"), first);
  }
  is_done = true;
  writer.join();
}

// Each commit moves the first member to the end, so the members stay in a ring.
TEST_F(InPlaceTest, ReadersThatRankOneSetAtOnceSeeItsOrder) {
  static constexpr int kMembers = 50;
  store_.emplace(disk_.engine(), clock_, size_t{128} << 20, /*ordered_elements=*/60);
  const auto name_of = [](int number) {
    return std::to_string(number % kMembers) + std::string(40, 'm');
  };
  const auto put_last = [&](int number) {
    const std::string name = name_of(number);
    const std::string score = encode_score(number);
    ElementChange change{name, ElementChange::What::kPut, score};
    write([&](Tick& tick) { tick.change_elements(0, "ring", RowKind::kSortedSet, {&change, 1}); });
  };
  for (int number = 0; number < kMembers; ++number) put_last(number);
  std::atomic<int> reads{0};
  std::atomic<int> faults{0};
  const auto read = [&] {
    for (Tick tick(store_->keyspace()); reads++ < 20'000;) {
      store_->begin(tick);
      const OrderedReader ring(tick, 0, "ring", RowKind::kSortedSet);
      const std::vector<std::string> names = ring.names(ring.all().part(20, 2));
      faults += names.at(1) != name_of(std::stoi(names.at(0)) + 1);
    }
  };
  std::thread one(read);
  std::thread two(read);
  for (int number = kMembers; reads < 20'000; std::this_thread::yield()) {
    if (reads > 20 * (number - kMembers)) put_last(number++);
  }
  one.join();
  two.join();
  EXPECT_EQ(faults, 0);
}

// Each commit gives the first and the last field one number, a greater one each time.
TEST_F(InPlaceTest, ReadersWithoutTheLockSeeWholeCommitsInTheirOrder) {
  const auto write_number = [&](int number) {
    const std::string value = std::to_string(1'000'000 + number);
    const std::string_view pairs[] = {"0", value, "9", value};
    write([&](Tick& tick) { set_fields(tick, 0, "hash", pairs); });
  };
  write_number(0);
  std::atomic<bool> is_done{false};
  std::atomic<int> faults{0};
  const auto read = [&](bool evicts) {
    Tick tick(store_->keyspace());
    std::string newest;
    for (int turn = 1; !is_done; ++turn) {
      store_->begin(tick);
      const CollectionReader hash(tick, 0, "hash", RowKind::kHash);
      const std::string first(hash.find("0")->payload);
      faults += first != hash.find("9")->payload || first < newest;
      newest = first;
      store_->begin(tick);  // lets go of the row
      std::this_thread::yield();
      if (!evicts || turn % 64 != 0) continue;
      store_->keyspace().set_row_cache_bytes(0);
      store_->keyspace().set_row_cache_bytes(size_t{128} << 20);
    }
  };
  std::thread one(read, false);
  std::thread two(read, true);
  for (int i = 1; i <= 30'000; ++i) write_number(i);
  is_done = true;
  one.join();
  two.join();
  EXPECT_EQ(faults, 0);
}

}  // namespace
}  // namespace syntropy
