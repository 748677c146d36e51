// A feed's definition reaches a merging primary late, from the primary that it has replaced.
#include <gtest/gtest.h>

#include "tests/server/cluster/quorum_scene.h"
#include "tests/simulation/feed_clients.h"

namespace syntropy::testing {
namespace {

using LateFeed = QuorumScene;

TEST_F(LateFeed, ReplicasWaitForNoReportOfAKeyThatHasExpiredBefore) {
  form(3, 4);
  cut_off(0);
  ASSERT_TRUE(node(0).write(node(0).generation(), create_simulated_feeds).ok());
  ASSERT_TRUE(run_until([&] { return node(3).serves(0); }, kFailoverMs));
  const auto put_expiring = [&](Tick& tick) {
    tick.put(0, key_, RowKind::kString, "v", tick.now_ms() + 10);
  };
  ASSERT_TRUE(node(3).write(node(3).generation(), put_expiring).ok());
  ASSERT_TRUE(run_until([&] { return node(3).keyspace().key_count(0) == 0; }, kFailoverMs));
  heal(0);
  ASSERT_TRUE(run_until([&] { return has_row(node(0), key_) && at_rest(); }, kFailoverMs));
  ASSERT_TRUE(node(3).keyspace().feeds().has_feeds());
  // Within a few drains, and so before a purge removes the row.
  EXPECT_TRUE(run_until([&] { return node(0).keyspace().key_count(0) == 0; }, 300));
}

}  // namespace
}  // namespace syntropy::testing
