// Wide rows (PartLimits) on a standalone node's own engine, against containers of the standard library.
#include <gtest/gtest.h>

#include <algorithm>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "storage/keyspace/tick.h"
#include "storage/merge/value_merger.h"
#include "storage/row/score.h"
#include "storage/types/collection_reader.h"
#include "storage/types/hash.h"
#include "storage/types/list.h"
#include "storage/types/sorted_set.h"
#include "storage/types/streams/stream.h"
#include "tests/support/manual_clock.h"
#include "tests/support/memory_disk.h"

namespace syntropy {
namespace {

class WideRowsTest : public ::testing::Test {
 protected:
  using Body = std::function<void(Tick&)>;
  static constexpr size_t kFields = 800;

  WideRowsTest() { restart(); }

  void restart(uint64_t buffer_bytes = uint64_t{8} << 20) {
    keyspace_.reset();
    disk_.kill();
    disk_.options().buffer_bytes = buffer_bytes;
    ASSERT_TRUE(disk_.open().ok());
    KeyspaceOptions options;
    options.databases = 1;
    options.new_writer_id = 7;
    options.row_cache_bytes = size_t{256} << 20;
    keyspace_ = std::move(*Keyspace::open(disk_.engine(), clock_, purge_, options));
  }

  // One tick with so many commands.
  void run(const Body& body, uint64_t commands = 1) {
    Tick tick(*keyspace_);
    for (; commands > 0; --commands) {
      tick.begin_command(clock_.wall_ms(), ReadTier::kDisk);
      tick.begin_write();
      body(tick);
      ASSERT_TRUE(tick.error().ok()) << tick.error().message();
      tick.release_savepoints();
    }
    ASSERT_TRUE(tick.commit().ok());
  }

  bool is_in_parts(const std::string& key) {
    bool is_head = false;
    run([&](Tick& tick) { is_head = is_spread(tick.get(0, key).value()); });
    return is_head;
  }

  void fill_hash(const std::string& key, size_t fields = kFields, size_t value_bytes = 20) {
    std::vector<std::string> words;
    for (size_t i = 0; i < fields; ++i)
      words.insert(words.end(), {std::to_string(i), std::string(value_bytes, 'v')});
    const std::vector<std::string_view> pairs(words.begin(), words.end());
    run([&](Tick& tick) { set_fields(tick, 0, key, pairs); });
  }

  void set_field(const std::string& key, const std::string& field, const std::string& value) {
    const std::string_view pair[] = {field, value};
    run([&](Tick& tick) { set_fields(tick, 0, key, pair); });
  }

  // The crowd: hashes that take about 4 MiB together, and one that gets every second change.
  static constexpr uint64_t kCrowdKeys = 120;
  void fill_crowd() {
    fill_hash("hot");
    for (uint64_t key = 0; key < kCrowdKeys; ++key) fill_hash(std::to_string(key));
  }
  // Returns the bytes logged for each change.
  uint64_t change_crowd(uint64_t changes, size_t fields, size_t value_bytes) {
    const uint64_t before = disk_.log().appended_bytes();
    std::string value(value_bytes, '\0');
    for (uint64_t i = 0; i < changes; ++i) {
      const std::string key = i % 2 == 0 ? "hot" : std::to_string(random_.below(kCrowdKeys));
      std::ranges::generate(value, [&] { return static_cast<char>(random_.next()); });
      set_field(key, std::to_string(random_.below(fields)), value);
    }
    return (disk_.log().appended_bytes() - before) / changes;
  }
  size_t spread_of_crowd() {
    size_t spread = 0;
    for (uint64_t key = 0; key < kCrowdKeys; ++key)
      spread += is_in_parts(std::to_string(key)) ? 1 : 0;
    return spread;
  }

  void fill_half_of_the_cache() {
    keyspace_->set_row_cache_bytes(RowCache::kReadersBytes + (size_t{8} << 20));
    for (int key = 0; key < 5000; ++key)
      run([&](Tick& tick) {
        tick.put(0, std::to_string(key), RowKind::kString, std::string(2000, 'v'), 0);
      });
  }

  // As if another store had the value of `from` at `to`.
  void repair(const std::string& from, const std::string& to) {
    ValueImage image = [&] {
      Tick tick(*keyspace_);
      return *read_image(tick, {.key = from}, clock_.wall_ms());
    }();
    image.key = to;
    run([&](Tick& tick) { EXPECT_EQ(*ValueMerger(tick).merge(image), ValueChange::kTaken); });
  }

  SeededRandom random_{1};
  testing::ManualClock clock_;
  testing::MemoryDisk disk_{1, nullptr};
  PurgePolicy purge_{PurgePolicy::Mode::kNever};
  std::unique_ptr<Keyspace> keyspace_;
};

TEST_F(WideRowsTest, CollectionIsSpreadBeyondTheWideLimits) {
  fill_hash("many", PartLimits().wide_elements);
  EXPECT_FALSE(is_in_parts("many"));
  set_field("many", "one more", "v");
  EXPECT_TRUE(is_in_parts("many"));

  fill_hash("long", 60, 1000);
  EXPECT_FALSE(is_in_parts("long"));
  set_field("long", "one more", std::string(5000, 'v'));
  EXPECT_TRUE(is_in_parts("long"));
}

TEST_F(WideRowsTest, NextChangeSpreadsARowThatTheCacheCannotHold) {
  fill_hash("hash");
  keyspace_->set_row_cache_bytes(size_t{8} << 20);
  set_field("hash", "7", "new");
  EXPECT_TRUE(is_in_parts("hash"));
}

TEST_F(WideRowsTest, NoRowBecomesWideOnceTheCacheIsHalfFull) {
  fill_hash("early");
  fill_hash("growing", PartLimits().elements, 1);
  fill_half_of_the_cache();
  fill_hash("late");
  for (const char* const key : {"early", "growing"}) set_field(key, "one more", "v");
  EXPECT_FALSE(is_in_parts("early"));
  EXPECT_TRUE(is_in_parts("growing"));
  EXPECT_TRUE(is_in_parts("late"));
}

TEST_F(WideRowsTest, RepairFollowsTheRuleOfCommands) {
  fill_hash("source");
  repair("source", "early");
  fill_half_of_the_cache();
  set_field("source", "one more", "v");
  for (const char* const key : {"early", "late"}) {
    repair("source", key);
    run([&](Tick& tick) {
      EXPECT_EQ(CollectionReader(tick, 0, key, RowKind::kHash).size(), kFields + 1);
    });
  }
  EXPECT_FALSE(is_in_parts("early"));
  EXPECT_TRUE(is_in_parts("late"));
}

TEST_F(WideRowsTest, NextChangeSpreadsTheRowOfAStoreThatHasBecomeASite) {
  fill_hash("hash");
  ASSERT_TRUE(keyspace_->become_site().ok());
  EXPECT_FALSE(is_in_parts("hash"));
  set_field("hash", "7", "new");
  EXPECT_TRUE(is_in_parts("hash"));
}

TEST_F(WideRowsTest, NextChangeSpreadsAHashWhoseFieldsExpire) {
  fill_hash("hash");
  ElementChange change{"7", ElementChange::What::kExpire, {}, clock_.wall_ms() + 60'000};
  run([&](Tick& tick) { tick.change_elements(0, "hash", RowKind::kHash, {&change, 1}); });
  set_field("hash", "8", "new");
  EXPECT_TRUE(is_in_parts("hash"));
}

// The changes are too long for patch chains.
TEST_F(WideRowsTest, RowsThatCrowdTheWriteBufferAreSpreadAndOftenChangedOnesStay) {
  restart(uint64_t{2} << 20);
  fill_crowd();
  const auto logged_beyond_the_values = [&](uint64_t changes) {
    return change_crowd(changes, /*fields=*/1, /*value_bytes=*/5000) - 5000;
  };
  const uint64_t at_first = logged_beyond_the_values(500);
  (void)logged_beyond_the_values(14'000);
  EXPECT_LT(logged_beyond_the_values(2000), at_first / 10);
  EXPECT_FALSE(is_in_parts("hot"));
}

TEST_F(WideRowsTest, RowsWithPatchChainsStayUntilTheyWouldFillManyBuffers) {
  restart(uint64_t{2} << 20);
  fill_crowd();
  EXPECT_LT(change_crowd(10'000, kFields, 20), 500U);
  EXPECT_EQ(spread_of_crowd(), 0U);

  restart(uint64_t{256} << 10);
  (void)change_crowd(10'000, kFields, 20);
  EXPECT_GT(spread_of_crowd(), 0U);
}

TEST_F(WideRowsTest, RowsThatFitIntoTheWriteBufferStay) {
  constexpr int kKeys = 20;
  restart(uint64_t{2} << 20);
  for (int key = 0; key < kKeys; ++key) fill_hash(std::to_string(key));
  for (int round = 0; round < 10; ++round) {
    ASSERT_TRUE(disk_.engine().flush().ok());
    for (int key = 0; key < kKeys; ++key) set_field(std::to_string(key), "7", "new");
  }
  for (int key = 0; key < kKeys; ++key) EXPECT_FALSE(is_in_parts(std::to_string(key)));
}

TEST_F(WideRowsTest, EachElementIsDrawnAboutAsOften) {
  fill_hash("hash");
  std::map<std::string, int> draws;
  run(
      [&](Tick& tick) {
        const CollectionReader hash(tick, 0, "hash", RowKind::kHash);
        std::set<std::string> names;
        for (const NamedValue& field : hash.sample(50, random_)) names.insert(field.name);
        EXPECT_EQ(names.size(), 50U);
        for (const std::string& name : names) ++draws[name];
      },
      1600);
  EXPECT_EQ(draws.size(), kFields);
  for (const auto& [name, count] : draws) EXPECT_NEAR(count, 100, 50) << name;
}

TEST_F(WideRowsTest, ListIsADequeThroughKills) {
  std::deque<std::string> model;
  const Body command = [&](Tick& tick) {
    List list(tick, 0, "list");
    ASSERT_EQ(list.size(), model.size());
    const bool is_left = random_.one_in(2);
    const std::string value = std::to_string(random_.next()) + std::string(random_.below(80), 'v');
    if (random_.below(1000) >= model.size()) {
      const std::string_view pushed = value;
      list.push(is_left ? ListEnd::kLeft : ListEnd::kRight, {&pushed, 1});
      model.insert(is_left ? model.begin() : model.end(), value);
    } else if (random_.one_in(10)) {
      const uint64_t rank = random_.below(model.size());
      list.insert(rank, value);
      model.insert(model.begin() + static_cast<ptrdiff_t>(rank), value);
    } else {
      for (const NamedValue& popped : list.pop(1 + random_.below(2), !is_left)) {
        ASSERT_EQ(popped.value, is_left ? model.front() : model.back());
        is_left ? model.pop_front() : model.pop_back();
      }
    }
  };
  for (uint64_t i = 1; i <= 4000 && !HasFailure(); ++i) {
    run(command, 1 + random_.below(4));
    if (i % 500 == 0) restart();
    if (i % 50 != 0) continue;
    run([&](Tick& tick) {
      const List list(tick, 0, "list");
      EXPECT_TRUE(std::ranges::equal(list.copy(list.all()), model, {}, &NamedValue::value));
    });
  }
  EXPECT_GT(model.size(), PartLimits().ordered_elements);
  EXPECT_FALSE(is_in_parts("list"));
}

// Each new segment would log the whole row, and have it written back.
TEST_F(WideRowsTest, LongQueueFillsNoSegmentAndIsReplayed) {
  constexpr uint64_t kLength = 450;
  constexpr uint64_t kPushes = 100'000;
  restart(uint64_t{64} << 20);
  const auto value_of = [](uint64_t number) {
    return std::to_string(number) + std::string(90, 'v');
  };
  const uint64_t segment = disk_.log().list()->back();
  for (uint64_t i = 0; i < kPushes; ++i) {
    const std::string value = value_of(i);
    const std::string_view pushed = value;
    run([&](Tick& tick) { List(tick, 0, "queue").push(ListEnd::kRight, {&pushed, 1}); });
    if (i >= kLength) run([](Tick& tick) { (void)List(tick, 0, "queue").pop(1, false); });
  }
  EXPECT_EQ(disk_.log().list()->back(), segment);
  restart();
  EXPECT_FALSE(is_in_parts("queue"));
  run([&](Tick& tick) {
    const List queue(tick, 0, "queue");
    const auto elements = queue.copy(queue.all());
    ASSERT_EQ(elements.size(), kLength);
    for (uint64_t i = 0; i < kLength; ++i)
      ASSERT_EQ(elements[i].value, value_of(kPushes - kLength + i));
  });
}

TEST_F(WideRowsTest, CappedStreamStaysOneRowBeyondTheLimitOfOtherTypes) {
  constexpr uint64_t kLength = 800;
  const auto add = [&](uint64_t ms, size_t value_bytes) {
    run([&](Tick& tick) {
      Stream stream(tick, 0, "stream");
      stream.add({ms, 0}, {{"field", std::string(value_bytes, 'v')}});
      (void)stream.trim({.max_length = kLength});
    });
  };
  for (uint64_t ms = 1; ms <= 3000 && !HasFailure(); ++ms) {
    add(ms, 100);
    if (ms % 700 == 0) restart();
    // Each read begins with a search, in either half of the row.
    const uint64_t first = ms - random_.below(std::min(ms, kLength));
    run([&](Tick& tick) {
      uint64_t next = first;
      StreamReader(tick, 0, "stream")
          .walk({.first = {first, 0}}, 3, false,
                [&](TaggedId entry, std::string_view) { EXPECT_EQ(entry.id.ms, next++); });
      EXPECT_EQ(next, std::min(first + 3, ms + 1));
    });
  }
  EXPECT_FALSE(is_in_parts("stream"));
  add(3001, 20'000);
  EXPECT_TRUE(is_in_parts("stream"));
}

TEST_F(WideRowsTest, NextChangeSpreadsSuchAStreamIfAListenerWouldCopyIt) {
  const auto add = [&](uint64_t ms) {
    run([&](Tick& tick) { Stream(tick, 0, "log").add({ms, 0}, {{"f", std::string(1000, 'v')}}); });
  };
  keyspace_->interest().in_events = 1;
  for (uint64_t ms = 1; ms <= 100; ++ms) add(ms);
  EXPECT_FALSE(is_in_parts("log"));
  keyspace_->interest().in_whole_commands = 1;
  add(101);
  EXPECT_TRUE(is_in_parts("log"));
}

// Scores are few, so that names often decide.
class SortedSetModel {
 public:
  explicit SortedSetModel(Random& random) : random_(random) {}

  void change(Tick& tick) {
    std::vector<std::string> names(random_.one_in(20) ? random_.below(100) : 1);
    std::ranges::generate(names, [&] { return any_name(); });
    std::vector<std::string> scores;
    scores.reserve(names.size());
    std::vector<ElementChange> changes;
    for (const std::string& name : names) {
      if (const auto old = scores_.extract(name)) order_.erase(old.mapped() + name);
      if (random_.one_in(4)) {
        changes.push_back({name, ElementChange::What::kRemove, {}});
        continue;
      }
      scores.push_back(scores_[name] = any_score());
      order_.insert(scores.back() + name);
      changes.push_back({name, ElementChange::What::kPut, scores.back()});
    }
    tick.change_elements(0, "ranking", RowKind::kSortedSet, changes);
  }

  void check(Tick& tick) {
    const SortedSet set(tick, 0, "ranking");
    ASSERT_EQ(set.size(), order_.size());
    std::vector<std::string> keys;
    for (const NamedValue& member : set.copy(set.all())) keys.push_back(member.value + member.name);
    ASSERT_TRUE(std::ranges::equal(keys, order_));
    const std::string name = any_name();
    const std::string key = (scores_.contains(name) ? scores_[name] : any_score()) + name;
    ASSERT_EQ(set.rank(key),
              static_cast<uint64_t>(std::ranges::lower_bound(keys, key) - keys.begin()));
  }

 private:
  std::string any_name() { return "member:" + std::to_string(random_.below(1000)); }
  std::string any_score() { return encode_score(static_cast<double>(random_.below(60))); }

  Random& random_;
  std::map<std::string, std::string> scores_;  // encoded
  std::set<std::string> order_;                // score and name
};

TEST_F(WideRowsTest, SortedSetKeepsItsOrderThroughEditsAndKills) {
  SortedSetModel model(random_);
  for (uint64_t i = 1; i <= 1500 && !HasFailure(); ++i) {
    run([&](Tick& tick) { random_.one_in(3) ? model.check(tick) : model.change(tick); },
        1 + random_.below(4));
    if (i % 300 == 0) restart();
  }
  EXPECT_FALSE(is_in_parts("ranking"));

  // An edit hands the ranks on, so that the next read need not sort.
  run([&](Tick& tick) { model.check(tick); });
  const ScoredMember added{1, "new"};
  run([&](Tick& tick) { SortedSet(tick, 0, "ranking").add({&added, 1}, {}); });
  run([](Tick& tick) {
    const uint64_t size = SortedSet(tick, 0, "ranking").size();
    EXPECT_GT(size, 500U);
    EXPECT_EQ(tick.store().rows().located().row->memo().size(),
              ElementIndex::bytes_for(size) + size * ScoreRanks::kBytesPerMember);
  });
}

}  // namespace
}  // namespace syntropy
