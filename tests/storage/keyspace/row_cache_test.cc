#include "storage/keyspace/cache/row_cache.h"

#include <gtest/gtest.h>
#include <xxhash.h>

#include <array>
#include <atomic>
#include <map>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "storage/base/random.h"

namespace syntropy {
namespace {

uint64_t hash_of(const std::string& key) { return XXH3_64bits(key.data(), key.size()); }

RowRef row(const std::string& key, const std::string& value) {
  return RowBlock::make(hash_of(key), key, value);
}

std::optional<std::string> cached(RowCache& cache, const std::string& key) {
  const RowCache::Lookup found = cache.lookup(hash_of(key), key);
  if (!found.row) return std::nullopt;
  return std::string(found.row->value());
}

void read_through(RowCache& cache, const std::string& key, const std::string& value) {
  cache.fill(row(key, value), cache.lookup(hash_of(key), key).generation);
}

// `fresh`: there was none. Else a copy of it is at hand, and not that of the cache.
void write(RowCache& cache, const std::string& key, const std::string& value, bool fresh) {
  const RowRef base = fresh ? RowRef() : row(key, "a copy");
  cache.begin_commit(hash_of(key), key, base);
  cache.end_commit(row(key, value), base);
}

TEST(RowBlock, HasTheDigestOfItsContentHoweverOftenItIsAsked) {
  for (const size_t bytes : {0, 1, 240, 241, 242, 100'000}) {
    const std::string value(bytes, 'v');
    const RowRef held = row("key", value);
    const RowDigest expected = digest_row(hash_of("key"), value);
    for (int i = 0; i < 2; ++i) {
      EXPECT_EQ(held->digest().low, expected.low) << bytes;
      EXPECT_EQ(held->digest().high, expected.high) << bytes;
    }
    EXPECT_EQ(held->value(), value);
  }
}

TEST(RowCache, ReaderOfAHiddenRowFillsNothingInAfterAChangeInPlace) {
  RowCache cache(1 << 20);
  read_through(cache, "a", "1");
  const RowRef held = cache.peek(hash_of("a"), "a");
  cache.begin_commit(hash_of("a"), "a", held);
  const RowCache::Lookup missed = cache.lookup(hash_of("a"), "a");
  ASSERT_FALSE(missed.row || missed.absent);
  cache.set_capacity(0);
  EXPECT_EQ(cache.stats().rows, 1U) << "a hidden row was evicted";
  cache.end_change(held);
  cache.set_capacity(0);
  cache.set_capacity(1 << 20);
  cache.fill(row("a", "what the engine had before the change"), missed.generation);
  EXPECT_EQ(cached(cache, "a"), std::nullopt);
}

TEST(RowCache, HoldsWhatWasRead) {
  RowCache cache(1 << 20);
  EXPECT_EQ(cached(cache, "a"), std::nullopt);
  read_through(cache, "a", "1");
  EXPECT_EQ(cached(cache, "a"), "1");
  EXPECT_EQ(cached(cache, "b"), std::nullopt);
}

TEST(RowCache, HidesARowWhileItIsWritten) {
  RowCache cache(1 << 20);
  read_through(cache, "a", "1");
  cache.begin_commit(hash_of("a"), "a", RowRef());
  EXPECT_EQ(cached(cache, "a"), std::nullopt);
  cache.end_commit(row("a", "2"), row("a", "1"));
  EXPECT_EQ(cached(cache, "a"), "2");

  cache.begin_commit(hash_of("a"), "a", RowRef());
  cache.abort_commit(hash_of("a"), "a");
  EXPECT_EQ(cached(cache, "a"), "2");
}

TEST(RowCache, TakesNoRowThatACommitMayHaveReplaced) {
  RowCache cache(1 << 20);
  const uint32_t before = cache.lookup(hash_of("a"), "a").generation;
  cache.begin_commit(hash_of("a"), "a", RowRef());
  cache.fill(row("a", "old"), before);
  EXPECT_EQ(cached(cache, "a"), std::nullopt);
  const uint32_t within = cache.lookup(hash_of("a"), "a").generation;
  cache.fill(row("a", "old"), within);
  EXPECT_EQ(cached(cache, "a"), std::nullopt);
  cache.end_commit(row("a", "new"), row("a", "old"));
  cache.fill(row("a", "old"), within);
  EXPECT_EQ(cached(cache, "a"), "new");
}

TEST(RowCache, ForgetsARowThatIsRemovedThoughAReaderHasItStill) {
  RowCache cache(1 << 20);
  read_through(cache, "a", "old");
  const uint32_t before = cache.lookup(hash_of("a"), "a").generation;
  cache.begin_commit(hash_of("a"), "a", RowRef());
  cache.end_removal(hash_of("a"), "a");
  EXPECT_EQ(cached(cache, "a"), std::nullopt);
  cache.fill(row("a", "old"), before);
  EXPECT_EQ(cached(cache, "a"), std::nullopt);
}

TEST(RowCache, KnowsWhatAnEmptyStoreHasNotGot) {
  RowCache cache(RowCache::kReadersBytes + (1 << 20));
  EXPECT_FALSE(cache.lookup(hash_of("a"), "a").absent) << "the store may have rows";
  cache.begin_empty();
  EXPECT_TRUE(cache.lookup(hash_of("a"), "a").absent);
  cache.begin_commit(hash_of("a"), "a", RowRef());
  EXPECT_FALSE(cache.lookup(hash_of("a"), "a").absent) << "the engine may have it by now";
  cache.end_commit(row("a", "1"), RowRef());
  EXPECT_EQ(cached(cache, "a"), "1");
  cache.set_capacity(0);
  EXPECT_FALSE(cache.lookup(hash_of("a"), "a").absent) << "it was dropped";
}

// Returns how many of `count` keys with that prefix the cache calls absent.
int count_absent(RowCache& cache, const std::string& prefix, int count) {
  int absent = 0;
  for (int i = 0; i < count; ++i) {
    const std::string key = prefix + std::to_string(i);
    absent += cache.lookup(hash_of(key), key).absent ? 1 : 0;
  }
  return absent;
}

TEST(RowCache, KnowsNewKeysFromTheRowsThatItDoesNotHold) {
  constexpr int kKeys = 200'000;
  RowCache cache(8 << 20);
  cache.begin_empty();
  for (int i = 0; i < kKeys; ++i) write(cache, "k" + std::to_string(i), "v", /*fresh=*/true);
  ASSERT_EQ(cache.stats().rows, 0u);
  EXPECT_EQ(count_absent(cache, "k", kKeys), 0);
  EXPECT_GT(count_absent(cache, "new", kKeys), kKeys * 98 / 100);
  EXPECT_LT(cache.stats().bytes, 8u * kKeys);
}

TEST(RowCache, CallsNoKeyAbsentOnceItsRowsAreTooManyToRemember) {
  constexpr int kKeys = 200'000;
  RowCache cache(2 << 20);
  cache.begin_empty();
  for (int i = 0; i < kKeys; ++i) write(cache, "k" + std::to_string(i), "v", /*fresh=*/true);
  EXPECT_EQ(count_absent(cache, "k", kKeys), 0);
  EXPECT_EQ(count_absent(cache, "new", kKeys), 0);
  EXPECT_LT(cache.stats().bytes, 64u << 10);
}

// A reader that has found a row in the engine brings it when the store is empty.
TEST(RowCache, TakesNothingFromBeforeTheStoreWasEmptied) {
  RowCache cache(1 << 20);
  const RowCache::Lookup found = cache.lookup(hash_of("a"), "a");
  cache.begin_empty();
  cache.fill(row("a", "1"), found.generation);
  EXPECT_EQ(cached(cache, "a"), std::nullopt);
}

TEST(RowCache, TellsApartKeysOfOneHash) {
  RowCache cache(1 << 20);
  read_through(cache, "a", "1");
  EXPECT_FALSE(cache.lookup(hash_of("a"), "b").row);
}

TEST(RowCache, ALoadOfNewKeysTakesWhatIsNotKeptForReaders) {
  constexpr size_t kBeyond = 256 << 10;
  RowCache cache(RowCache::kReadersBytes + kBeyond);
  for (int i = 0; i < 20000; ++i) write(cache, "k" + std::to_string(i), "v", /*fresh=*/true);
  const size_t footprint = row("k10000", "v")->footprint();
  EXPECT_GT(cache.stats().rows, kBeyond / footprint * 9 / 10);
  EXPECT_LE(cache.stats().rows, kBeyond / footprint * 11 / 10);
  EXPECT_LT(cache.stats().evictions, cache.stats().rows / 10) << "where a set was full";
}

TEST(RowCache, ALoadOfNewKeysLeavesASmallOneEmpty) {
  RowCache cache(RowCache::kReadersBytes);
  for (int i = 0; i < 1000; ++i) write(cache, "k" + std::to_string(i), "v", /*fresh=*/true);
  EXPECT_EQ(cache.stats().rows, 0u);
}

TEST(RowCache, TakesNewKeysWhileReadersMiss) {
  RowCache cache(1 << 20);
  for (int i = 0; i < 1000; ++i) read_through(cache, "r" + std::to_string(i), "v");
  EXPECT_GT(cache.stats().rows, 980u);  // a set may be full
  for (int i = 0; i < 1000; ++i) write(cache, "k" + std::to_string(i), "v", /*fresh=*/true);
  EXPECT_GT(cache.stats().rows, 1960u);
}

TEST(RowCache, AWrittenRowThatWasThereIsHeld) {
  RowCache cache(1 << 20);
  write(cache, "a", "1", /*fresh=*/false);
  EXPECT_EQ(cached(cache, "a"), "1");
}

TEST(RowCache, RefusesRowsThatWouldFillAShard) {
  RowCache cache(64 << 10);  // 1 KiB a shard
  read_through(cache, "a", std::string(500, 'v'));
  EXPECT_EQ(cached(cache, "a"), std::nullopt);
  read_through(cache, "b", "1");
  write(cache, "b", std::string(500, 'v'), /*fresh=*/false);
  EXPECT_EQ(cached(cache, "b"), std::nullopt);
}

TEST(RowCache, EvictsWhatIsNotUsed) {
  constexpr size_t kCapacity = 256 << 10;
  RowCache cache(kCapacity);
  const std::string hot = "hot";
  read_through(cache, hot, "1");
  for (int i = 0; i < 20000; ++i) {
    read_through(cache, "cold" + std::to_string(i), std::string(20, 'v'));
    ASSERT_EQ(cached(cache, hot), "1") << i;
  }
  const RowCacheStats stats = cache.stats();
  EXPECT_GT(stats.evictions, 10000u);
  EXPECT_GT(stats.rows, 1000u);

  cache.set_capacity(0);
  EXPECT_EQ(cache.stats().rows, 0u);
  read_through(cache, hot, "1");
  EXPECT_EQ(cached(cache, hot), std::nullopt);
}

// Whatever comes in whatever order, what is shown is what a map of the engine's rows holds.
TEST(RowCache, ShowsOnlyCurrentRows) {
  SeededRandom random(7);
  RowCache cache(RowCache::kReadersBytes + (128 << 10));
  cache.begin_empty();
  std::map<std::string, std::string> engine;
  uint64_t hits = 0;
  uint64_t absent = 0;
  for (int step = 0; step < 200000; ++step) {
    const std::string key = "key" + std::to_string(random.below(5000));
    const auto stored = engine.find(key);
    switch (random.below(8)) {
      case 0:
      case 1: {
        RowRef base;  // the row held, if it is, or a copy
        if (stored != engine.end()) {
          base = cache.lookup(hash_of(key), key).row;
          if (!base) base = row(key, stored->second);
        }
        cache.begin_commit(hash_of(key), key, base);
        if (random.below(10) == 0) {
          cache.abort_commit(hash_of(key), key);
        } else {
          engine[key] = std::to_string(step) + std::string(random.below(100), 'v');
          cache.end_commit(row(key, engine[key]), base);
        }
        break;
      }
      case 2:
        if (step > 100000 && random.below(1000) == 0) cache.set_capacity(random.below(512 << 10));
        cache.begin_commit(hash_of(key), key, RowRef());
        engine.erase(key);
        cache.end_removal(hash_of(key), key);
        break;
      default: {
        const RowCache::Lookup found = cache.lookup(hash_of(key), key);
        if (found.row) {
          ++hits;
          ASSERT_NE(stored, engine.end());
          ASSERT_EQ(found.row->value(), stored->second);
        } else if (found.absent) {
          ++absent;
          ASSERT_EQ(stored, engine.end());
        } else if (stored != engine.end()) {
          cache.fill(row(key, stored->second), found.generation);
        }
      }
    }
  }
  EXPECT_GT(hits, 1000u);
  EXPECT_GT(absent, 1000u);
}

// Readers on other threads while one commits: a reader never sees an older value than one that it
// saw before, as the engine's values only grow.
TEST(RowCache, NeverGoesBackInTime) {
  constexpr int kKeys = 64;
  RowCache cache(1 << 20);
  std::vector<std::atomic<int>> engine(kKeys);
  std::atomic<bool> done{false};
  std::atomic<int> backwards{0};
  const auto read = [&](uint64_t seed) {
    SeededRandom random(seed);
    std::vector<int> seen(kKeys, 0);
    while (!done) {
      const auto number = static_cast<size_t>(random.below(kKeys));
      const std::string key = std::to_string(number);
      cache.prefetch(std::array{hash_of(key)});
      const RowCache::Lookup found = cache.lookup(hash_of(key), key);
      const int value =
          found.row ? std::stoi(std::string(found.row->value())) : engine[number].load();
      if (!found.row) cache.fill(row(key, std::to_string(value)), found.generation);
      if (value < seen[number]) ++backwards;
      seen[number] = value;
    }
  };
  std::thread one(read, 1);
  std::thread two(read, 2);
  SeededRandom random(3);
  for (int i = 1; i < 100000; ++i) {
    const auto number = static_cast<size_t>(random.below(kKeys));
    const std::string key = std::to_string(number);
    const RowRef base = cache.lookup(hash_of(key), key).row;
    cache.begin_commit(hash_of(key), key, base);
    engine[number] = i;
    cache.end_commit(row(key, std::to_string(i)), base);
  }
  done = true;
  one.join();
  two.join();
  EXPECT_EQ(backwards, 0);
}

}  // namespace
}  // namespace syntropy
