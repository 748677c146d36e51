// in_place_model_test.cc compares a store that prefetches with one that doesn't.
#include "storage/keyspace/cache/row_prefetcher.h"

#include <gtest/gtest.h>
#include <xxhash.h>

#include <string>

namespace syntropy {
namespace {

class RowPrefetcherTest : public ::testing::Test {
 protected:
  void run() { prefetcher_.run(uses_, /*may_have_parts=*/true); }

  // Whether take() knows the key. What it gives must be right.
  bool takes(uint16_t db, std::string_view key) {
    const std::optional<RowPrefetcher::HashedKey> taken = prefetcher_.take(db, key);
    if (!taken) return false;
    std::string row_key;
    encode_row_key(db, key, {}, &row_key);
    EXPECT_EQ(taken->row_key, row_key);
    EXPECT_EQ(taken->hash, XXH3_64bits(row_key.data(), row_key.size()));
    return true;
  }

  RowCache cache_{size_t{1} << 20};
  KeyUses uses_;
  RowPrefetcher prefetcher_{cache_};
};

TEST_F(RowPrefetcherTest, GivesOnlyTheRowKeyThatIsAskedFor) {
  for (const char* const key : {"", "a", "a", "a", "a", "a", "b", "c"})
    prefetcher_.add(1, key, {ElementHint::What::kNamed, "field"});
  EXPECT_FALSE(takes(1, "")) << "it has no hash yet";
  run();
  EXPECT_TRUE(takes(1, ""));
  EXPECT_FALSE(takes(2, "a")) << "after SELECT or SWAPDB";
  EXPECT_FALSE(takes(1, "x"));
  EXPECT_TRUE(takes(1, "a"));
  EXPECT_TRUE(takes(1, "c")) << "the request for b was refused";
  EXPECT_EQ(cache_.stats().hits + cache_.stats().misses, 0U);
}

TEST_F(RowPrefetcherTest, LeavesOutWhatExceedsItsMemory) {
  const std::string huge(RowPrefetcher::kMaxBytes, 'k');
  prefetcher_.add(0, huge, {});
  prefetcher_.add(0, "a", {ElementHint::What::kNamed, huge});
  prefetcher_.add(0, "b", {});
  EXPECT_EQ(prefetcher_.size(), 1U);
  run();
  EXPECT_FALSE(takes(0, huge));
  EXPECT_TRUE(takes(0, "b"));
}

}  // namespace
}  // namespace syntropy
