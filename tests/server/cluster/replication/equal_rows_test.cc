// A check leaves the replica equal to its primary, without the help of a later check.
#include <gtest/gtest.h>

#include <functional>
#include <string>

#include "storage/merge/purge_scan.h"
#include "storage/merge/row_merger.h"
#include "storage/merge/row_purger.h"
#include "tests/server/cluster/replication/session_pair.h"

namespace syntropy::testing {
namespace {

class EqualRowsTest : public SessionTest {
 protected:
  static void commit(Store& store, const std::function<void(Tick&)>& write) {
    Tick tick(*store.keyspace);
    tick.begin_command(store.clock.wall_ms(), ReadTier::kDisk);
    tick.begin_write();
    write(tick);
    ASSERT_TRUE(tick.commit().ok());
  }
};

// The primary lacks the row when the check begins, and the row is older than the purge watermark.
// So the row looks purged. But a slot move brings it back to the primary while the check runs.
TEST_F(EqualRowsTest, CheckDropsNoRowThatTheLogHasBroughtAgain) {
  options_.check_interval_ms = 300;
  new_replica();
  ASSERT_TRUE(primary_.put("moved", "v").ok());
  const Pairs rows = primary_.rows();
  const auto merge_row = [&rows](Tick& tick) {
    EXPECT_TRUE(RowMerger(tick).merge_row(rows.front().first, rows.front().second).ok());
  };
  const HlcStamp watermark = primary_.keyspace->freeze({}).clock;
  const PurgedRow moved{rows.front().first, watermark};
  ASSERT_TRUE(remove_rows(*primary_.keyspace, {&moved, 1}).ok());
  ASSERT_TRUE(primary_.applier->purge(watermark, {}).ok());
  pass(100);

  // The replica has kept the row, and its log doesn't say so.
  LogRecordBuilder kept;
  kept.add_row(rows.front().first, rows.front().second);
  ASSERT_TRUE(replica_.applier->merge(*kept.take(), {id('a'), primary_.log().offset()}).ok());
  ASSERT_EQ(replica_.rows(), rows);
  ASSERT_TRUE(primary_.rows().empty());

  meanwhile_ = [&] { commit(primary_, merge_row); };
  for (int i = 0; i < 100 && primary_.rows().empty(); ++i) pass(10);
  pass(100);  // too short for another check
  EXPECT_EQ(replica_.rows(), rows);
  expect_equal();
}

}  // namespace
}  // namespace syntropy::testing
