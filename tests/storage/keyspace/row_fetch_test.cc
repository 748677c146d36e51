// Fetching rows leaves the cache as the engine is.
#include "storage/keyspace/cache/row_fetch.h"

#include <gtest/gtest.h>
#include <xxhash.h>

#include <string>
#include <vector>

#include "tests/support/memory_engine.h"
#include "tests/support/thread_stop.h"

namespace syntropy {
namespace {

class RowFetchTest : public ::testing::Test {
 protected:
  static constexpr size_t kCapacity = size_t{1} << 20;

  RowFetchTest() {
    for (const char* const key : {"0a", "0b", "0d"}) store(key, "old");
  }

  static uint64_t hash(const std::string& key) { return XXH3_64bits(key.data(), key.size()); }

  void store(const std::string& key, const std::string& value) {
    const auto batch = engine_.new_batch();
    batch->put(key, value);
    EXPECT_TRUE(engine_.write(*batch).ok());
  }
  void fetch(const std::vector<std::string>& keys) {
    EXPECT_TRUE(fetch_rows(engine_, keys, cache_).ok());
  }
  std::string cached(const std::string& key) {
    const RowRef row = cache_.peek(hash(key), key);
    return row ? std::string(row->value()) : "nothing";
  }

  MemoryEngine engine_;
  RowCache cache_{kCapacity};
};

TEST_F(RowFetchTest, CachesTheNamedRowsThatExist) {
  fetch({"0a", "0c", "0d", "0e"});
  EXPECT_EQ(cached("0a"), "old");
  EXPECT_EQ(cached("0d"), "old");
  EXPECT_EQ(cache_.stats().rows, 2U);
}

TEST_F(RowFetchTest, CachesNoRowThatIsReplacedAfterItWasRead) {
  testing::ThreadStop stop(StopPoint::kRowRead);
  stop.start([&] { fetch({"0a"}); });
  cache_.set_capacity(0);  // otherwise the new row would keep the old one out
  const RowRef base = RowBlock::make(hash("0a"), "0a", "old");
  cache_.begin_commit(base->hash(), base->key(), base);
  store("0a", "new");
  cache_.end_commit(RowBlock::make(base->hash(), base->key(), "new"), base);
  cache_.set_capacity(kCapacity);
  stop.finish();
  EXPECT_EQ(cached("0a"), "nothing");
  fetch({"0a"});
  EXPECT_EQ(cached("0a"), "new");
}

}  // namespace
}  // namespace syntropy
