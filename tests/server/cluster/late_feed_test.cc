// A feed's definition reaches a primary as a row of another store, as in a restore.
#include <gtest/gtest.h>

#include "storage/merge/row_merger.h"
#include "storage/row/feeds/feed_rows.h"
#include "tests/server/cluster/quorum_scene.h"
#include "tests/simulation/feed_clients.h"

namespace syntropy::testing {
namespace {

using LateFeed = QuorumScene;

// Node 3 replicates node 0.
TEST_F(LateFeed, ReplicasWaitForNoReportOfAKeyThatHasExpiredBefore) {
  form(3, 4);
  ASSERT_TRUE(node(1).write(node(1).generation(), create_simulated_feeds).ok());
  node(3).kill();
  const auto put_expiring = [&](Tick& tick) {
    tick.put(0, key_, RowKind::kString, "v", tick.now_ms() + 10);
  };
  ASSERT_TRUE(node(0).write(node(0).generation(), put_expiring).ok());
  ASSERT_TRUE(run_until([&] { return node(0).keyspace().key_count(0) == 0; }, kFailoverMs));
  const auto restore_feeds = [&](Tick& tick) {
    for (const auto& [row_key, row] : scan(node(1).engine(), {}, kRowKeysEnd)) {
      if (feed_row_of(row_key) != FeedRow::kDefinition) continue;
      EXPECT_TRUE(RowMerger(tick).merge_row(row_key, row).ok());
    }
  };
  ASSERT_TRUE(node(0).write(node(0).generation(), restore_feeds).ok());
  ASSERT_TRUE(node(0).keyspace().feeds().has_feeds());
  node(3).start();
  ASSERT_TRUE(run_until([&] { return has_row(node(3), key_) && at_rest(); }, kFailoverMs));
  // Within a few drains, and so before a purge removes the row.
  EXPECT_TRUE(run_until([&] { return node(3).keyspace().key_count(0) == 0; }, 300));
}

TEST_F(LateFeed, ReplicasDrainAKeyWhoseStampIsFarAheadOfTheClock) {
  constexpr uint64_t kHourMs = 3'600'000;
  form(3, 4);
  ASSERT_TRUE(node(0).write(node(0).generation(), create_simulated_feeds).ok());
  const auto merge_expiring = [&](Tick& tick) {
    const Version ahead{hlc_stamp(tick.now_ms() + kHourMs, 0), 1};
    std::string row_key;
    std::string row;
    encode_row_key(0, key_, {}, &row_key);
    encode_row({RowKind::kString, ahead, tick.now_ms() + 1000, "v"}, &row);
    EXPECT_TRUE(RowMerger(tick).merge_row(row_key, row).ok());
  };
  ASSERT_TRUE(node(0).write(node(0).generation(), merge_expiring).ok());
  ASSERT_TRUE(run_until([&] { return node(3).keyspace().key_count(0) == 1; }, kFailoverMs));
  ASSERT_TRUE(run_until([&] { return node(0).keyspace().key_count(0) == 0; }, kFailoverMs));
  EXPECT_TRUE(run_until([&] { return node(3).keyspace().key_count(0) == 0; }, 300));
}

}  // namespace
}  // namespace syntropy::testing
