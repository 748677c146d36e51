// A row of another store reaches a primary that has feeds, as in a restore.
#include <gtest/gtest.h>

#include "storage/merge/row_merger.h"
#include "tests/server/cluster/quorum_scene.h"
#include "tests/simulation/feed_clients.h"

namespace syntropy::testing {
namespace {

using LateFeed = QuorumScene;

// Node 3 replicates node 0.
TEST_F(LateFeed, AKeyWhoseStampIsFarAheadOfTheClockLeavesTheCountOfAReplica) {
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
