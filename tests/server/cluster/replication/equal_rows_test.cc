// A hand-over or a check leaves the replica equal to its primary, without the help of a later check.
#include <gtest/gtest.h>

#include <functional>
#include <string>
#include <variant>

#include "storage/merge/purge_scan.h"
#include "storage/merge/row_merger.h"
#include "storage/row/collection_edit.h"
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
  static void change_field(Tick& tick, const std::string& name, ElementChange::What what) {
    ElementChange change{name, what, "v"};
    tick.change_elements(0, "hash", RowKind::kHash, {&change, 1});
  }
  /// The replica has all that the primary has. Then it is cut off and becomes a primary too.
  void promote_replica() {
    pass(1000);
    expect_equal();
    primary_session_.reset();
    ASSERT_TRUE(replica_.applier->begin_lineage(id('b')).ok());
  }
  void depose_replica() {
    ASSERT_TRUE(replica_.applier->stop_writing().ok());
    new_replica();
  }
};

// The field's tombstone kept its version when the hash was spread, so it is older than the spreading.
TEST_F(EqualRowsTest, PurgeOfAFieldThatDiedBeforeItsHashWasSpreadIsHandedOver) {
  using What = ElementChange::What;
  commit(primary_, [](Tick& tick) {
    change_field(tick, "dead", What::kPut);
    change_field(tick, "alive", What::kPut);
  });
  commit(primary_, [](Tick& tick) { change_field(tick, "dead", What::kRemove); });
  primary_.clock.advance_ms(10);
  commit(primary_, [](Tick& tick) {
    for (size_t i = 0; i < PartLimits().elements; ++i)
      change_field(tick, std::to_string(i), What::kPut);
  });
  promote_replica();
  const size_t rows_before = primary_.rows().size();

  const HlcStamp watermark = replica_.keyspace->freeze({}).clock;
  const Result<PurgeScan> dead =
      scan_purgeable(*replica_.keyspace, 0, kSlotCount - 1, watermark, {}, UINT64_MAX);
  ASSERT_TRUE(dead.ok());
  ASSERT_TRUE(replica_.applier->purge(watermark, dead->rows).ok());
  ASSERT_EQ(replica_.rows().size(), rows_before - 1);
  depose_replica();
  pass(1000);
  EXPECT_EQ(primary_.rows().size(), rows_before - 1);
  expect_equal();
}

TEST_F(EqualRowsTest, PurgeOfAFieldIsHandedOverThoughItsHashWasReplacedMeanwhile) {
  using What = ElementChange::What;
  primary_.keyspace->shared().part_limits.elements = 2;  // so that the backlog holds all
  const auto fill = [](Tick& tick, const std::string& prefix) {
    for (const char digit : {'0', '1', '2'}) change_field(tick, prefix + digit, What::kPut);
  };
  commit(primary_, [&](Tick& tick) { fill(tick, "old"); });
  commit(primary_, [](Tick& tick) { change_field(tick, "old0", What::kRemove); });
  promote_replica();
  const HlcStamp watermark = replica_.keyspace->freeze({}).clock;
  const Result<PurgeScan> dead =
      scan_purgeable(*replica_.keyspace, 0, kSlotCount - 1, watermark, {}, UINT64_MAX);
  ASSERT_TRUE(dead.ok() && dead->rows.size() == 1);
  ASSERT_TRUE(replica_.applier->purge(watermark, dead->rows).ok());

  primary_.clock.advance_ms(60'000);
  commit(primary_, [](Tick& tick) { tick.erase(0, "hash"); });
  commit(primary_, [&](Tick& tick) { fill(tick, "new"); });
  depose_replica();
  pass(1000);
  expect_equal();
}

// The replica gives up its history for that copy. The next primary must still see that the replica's
// rows are of this shard, because it ignores the flushes of another shard.
TEST_F(EqualRowsTest, FlushIsHandedOverAfterAnUnfinishedCopyFromAPrimaryWithAnEmptyDisk) {
  ASSERT_TRUE(primary_.put("flushed", "v").ok());
  promote_replica();
  commit(replica_, [](Tick& tick) { tick.flush_db(0); });
  depose_replica();

  Store empty(300);
  ASSERT_TRUE(empty.applier->begin_lineage(id('e')).ok());
  older_ = &empty;
  loses_ = [this](const PrimaryMessage& message) {
    const auto* reply = std::get_if<Reply>(&message);
    return reply != nullptr && reply->round == kCopyRound &&
           replica_.log().position().history.empty();
  };
  pass(500);
  primary_session_.reset();
  ASSERT_EQ(replica_session_->state(), ReplicaSession::State::kCopying);
  ASSERT_TRUE(replica_.log().position().history.empty());

  older_ = nullptr;
  loses_ = nullptr;
  new_replica();
  pass(1000);
  EXPECT_EQ(replica_session_->state(), ReplicaSession::State::kFollowing);
  EXPECT_EQ(primary_.keyspace->key_count(0), 0u);
}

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
  ASSERT_TRUE(primary_.applier->remove({&moved, 1}).ok());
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
