#include "storage/keyspace/cache/ghost_rows.h"

#include <gtest/gtest.h>
#include <xxhash.h>

#include <map>
#include <string>

#include "storage/base/random.h"
#include "storage/keyspace/cache/row_cache.h"
#include "storage/row/row.h"

namespace syntropy {
namespace {

class GhostRowsTest : public ::testing::Test {
 protected:
  static constexpr HlcStamp kStamp = 1000;
  static constexpr BlindWrite kWrite{0, 2 * kStamp};

  GhostRowsTest() { ghosts_.set_max_bytes(size_t{1} << 20); }

  static RowRef block_of(uint64_t number, const RowView& row, std::string_view subkey = {}) {
    std::string key;
    std::string value;
    encode_row_key(0, std::to_string(number), subkey, &key);
    encode_row(row, &value);
    return RowBlock::make(XXH3_64bits(key.data(), key.size()), key, value);
  }
  static RowRef string_of(uint64_t number, HlcStamp stamp = kStamp, uint64_t expires_at_ms = 0) {
    return block_of(number, {RowKind::kString, {stamp, 1}, expires_at_ms, std::string(1000, 'v')});
  }

  // As if a write had to read a row first, and the cache then dropped `row`.
  void write(const RowRef& row) {
    const RowRef read = string_of(0);
    ghosts_.note_miss(read->hash());
    ghosts_.note_read(*read.get());
    ghosts_.erase(row->hash(), row->key());
    ghosts_.add(row->hash(), row->key(), row->value());
  }
  RowRef find(const RowRef& row, const BlindWrite& bounds = kWrite) {
    return ghosts_.find(row->hash(), row->key(), bounds);
  }

  GhostRows ghosts_{7};
};

TEST_F(GhostRowsTest, GhostHasWhatAWriteNeedsOfItsRow) {
  for (const uint64_t expires_at_ms : {0UL, 1UL, 1'800'000'000'123UL, (1UL << 42) - 1}) {
    const RowRef row = string_of(1, kStamp, expires_at_ms);
    write(row);
    const RowRef ghost = find(row);
    ASSERT_TRUE(ghost && ghost->is_ghost());
    EXPECT_EQ(ghost->key(), row->key());
    EXPECT_EQ(decode_row(ghost->value())->kind, RowKind::kString);
    EXPECT_EQ(decode_row(ghost->value())->expires_at_ms, expires_at_ms);
    EXPECT_EQ(ghost->digest().low, row->digest().low);
    constexpr int kUnused = 64 - RowDigest::kHighBits;
    EXPECT_EQ(ghost->digest().high >> kUnused, row->digest().high >> kUnused);
    EXPECT_LE(ghost->original().value_bytes, row->value_bytes());
    EXPECT_GE(2 * ghost->original().value_bytes, row->value_bytes());
  }
  EXPECT_EQ(ghosts_.size(), 1U);
}

TEST_F(GhostRowsTest, OnlyAStringInOneRowHasAGhost) {
  write(block_of(1, {RowKind::kTombstone, {kStamp, 1}, 0, {}}));
  write(block_of(2, {RowKind::kString, {kStamp, 1}, 0, "a field"}, "part"));
  write(string_of(3, kStamp, uint64_t{1} << 42));
  write(RowBlock::make(4, "\x82record", string_of(4)->value()));
  EXPECT_EQ(ghosts_.size(), 0U);
}

TEST_F(GhostRowsTest, RowThatMayBeFlushedHasNoGhost) {
  write(string_of(1, kStamp));
  write(string_of(2, kStamp + 2));
  const BlindWrite flushed{kStamp + 1, kWrite.clock};
  EXPECT_FALSE(find(string_of(1), flushed));
  write(string_of(1, kStamp));
  write(string_of(2, kStamp + 2));
  EXPECT_TRUE(find(string_of(2), flushed)) << "a flushed row has spoiled the new ghosts";
}

TEST_F(GhostRowsTest, RowAheadOfTheClockHasNoGhost) {
  write(string_of(1));
  write(block_of(2, {RowKind::kString, {kStamp, 1}, 5, "v", {kWrite.clock + 1, 2}}));
  EXPECT_FALSE(find(string_of(2)));
}

TEST_F(GhostRowsTest, ReadsWithoutWritesGetTheMemoryBack) {
  const RowRef other = string_of(100);
  for (uint64_t i = 0; i < 100; ++i) write(string_of(i));
  for (uint64_t i = 0; i < 1000; ++i) ghosts_.note_read(*other.get());
  EXPECT_EQ(ghosts_.size(), 100U) << "the writes have paid for these reads";
  for (uint64_t i = 0; i < 100'000; ++i) ghosts_.note_read(*other.get());
  EXPECT_EQ(ghosts_.bytes(), 0U);
  ghosts_.add(other->hash(), other->key(), other->value());
  EXPECT_EQ(ghosts_.size(), 0U);
}

TEST_F(GhostRowsTest, StayWithinTheirMemoryAndNeverShowAnOlderRow) {
  SeededRandom random(1);
  std::map<uint64_t, uint64_t> expiries;
  size_t max_bytes = size_t{1} << 20;
  uint64_t found = 0;
  for (uint64_t step = 1; step < 50'000; ++step) {
    const uint64_t number = random.below(3000);
    const RowRef row = string_of(number, kStamp, step);
    if (random.one_in(2000)) ghosts_.set_max_bytes(max_bytes = size_t{1} << random.below(20));
    if (const RowRef ghost = find(row)) {
      ASSERT_EQ(decode_row(ghost->value())->expires_at_ms, expiries.at(number));
      ++found;
    }
    ghosts_.erase(row->hash(), row->key());
    expiries.erase(number);
    if (!random.one_in(4)) {
      write(row);
      expiries[number] = step;
    }
    ASSERT_LE(ghosts_.bytes(), max_bytes);
    ASSERT_LE(ghosts_.size(), expiries.size());
  }
  EXPECT_GT(found, 2000U);
}

TEST_F(GhostRowsTest, GhostTakesLessThanThirtyBytesOfAFullCache) {
  constexpr size_t kCapacity = size_t{3} << 20;
  RowCache cache(kCapacity);
  const size_t empty_bytes = cache.stats().bytes;
  for (uint64_t i = 0; i < 120'000; ++i) {
    const RowRef row = string_of(i);
    cache.fill(row, cache.lookup(row->hash(), row->key(), &kWrite).generation);
  }
  EXPECT_LE(cache.stats().bytes - empty_bytes, kCapacity);
  EXPECT_LE(cache.stats().ghost_bytes, kCapacity / 3 * 2);
  EXPECT_GT(cache.stats().ghosts, kCapacity / 3 * 2 / 30);
}

}  // namespace
}  // namespace syntropy
