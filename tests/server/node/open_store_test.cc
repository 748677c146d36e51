// What a start takes from the store, whatever the options say.
#include "server/cluster/opening/open_store.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "server/cluster/state_store.h"
#include "storage/keyspace/tick.h"
#include "storage/merge/log_applier.h"
#include "storage/row/local_keys.h"
#include "storage/upkeep/active_expiry.h"
#include "tests/support/manual_clock.h"
#include "tests/support/memory_engine.h"

namespace syntropy::testing {
namespace {

class OpenStore : public ::testing::Test {
 protected:
  // The engine compacts as soon as it is open, as RocksDB may.
  Status open(bool is_member, IfMember if_member = IfMember::kRefuse) {
    keyspace_.reset();
    purge_.set_mode(PurgePolicy::Mode::kImmediate);
    KeyspaceOptions options;
    options.new_writer_id = random_.next() | 1;
    options.replicated = is_member;
    const auto open_engine = [this]() -> Result<Engine*> {
      EXPECT_TRUE(engine_.compact({}, {}).ok());
      return &engine_;
    };
    auto opened = open_store(open_engine, clock_, purge_, options, random_, if_member);
    if (opened.ok()) keyspace_ = std::move(*opened);
    return opened.status();
  }
  void start(bool is_member) {
    ASSERT_TRUE(open(is_member).ok());
    if (!is_member) return;
    ASSERT_TRUE(LogApplier(*keyspace_).begin_lineage(LineageId::random(random_)).ok());
  }
  void leave_tombstone() {
    for (const bool erases : {false, true}) {
      Tick tick(*keyspace_);
      tick.begin_command(clock_.wall_ms(), ReadTier::kDisk);
      tick.begin_write();
      if (erases) {
        ASSERT_TRUE(tick.erase(0, "key"));
      } else {
        tick.put(0, "key", RowKind::kString, "v", 0);
      }
      ASSERT_TRUE(tick.commit().ok());
    }
  }
  bool has_rows_after_compaction() {
    EXPECT_TRUE(engine_.compact({}, {}).ok());
    const auto rows = engine_.iterate({}, kRowKeysEnd, nullptr);
    rows->seek({});
    return rows->valid();
  }
  void store_identity(const SlotRanges& slots) {
    MembershipState state;
    state.id = NodeId::random(random_);
    state.store = 1;
    state.ownership.slots = slots;
    ASSERT_TRUE(StateStore(engine_).save(state, StateStore::Keep::kLog).ok());
  }
  bool has_identity() { return StateStore(engine_).load()->has_value(); }

  ManualClock clock_;
  SeededRandom random_{1};
  PurgePolicy purge_{PurgePolicy::Mode::kNever};
  MemoryEngine engine_{&purge_};
  std::unique_ptr<Keyspace> keyspace_;
};

TEST_F(OpenStore, AReplicatedStoreKeepsItsTombstonesWithoutOptions) {
  start(/*is_member=*/true);
  start(/*is_member=*/false);
  leave_tombstone();
  start(/*is_member=*/false);
  EXPECT_TRUE(has_rows_after_compaction());
}

TEST_F(OpenStore, AStandaloneStoreDropsItsTombstones) {
  start(/*is_member=*/false);
  leave_tombstone();
  EXPECT_FALSE(has_rows_after_compaction());
}

TEST_F(OpenStore, AStandaloneStoreDropsTheKeysThatExpiredLast) {
  start(/*is_member=*/false);
  {
    Tick tick(*keyspace_);
    tick.begin_command(clock_.wall_ms(), ReadTier::kDisk);
    tick.begin_write();
    tick.put(0, "key", RowKind::kString, "v", clock_.wall_ms() + 10);
    ASSERT_TRUE(tick.commit().ok());
  }
  clock_.advance_ms(100);
  ASSERT_EQ(*expire_due(*keyspace_, clock_.wall_ms(), 10), 1U);
  ASSERT_EQ(*expire_due(*keyspace_, clock_.wall_ms(), 10), 0U);
  ASSERT_TRUE(keyspace_->settle_purge().ok());
  EXPECT_FALSE(has_rows_after_compaction());
}

TEST_F(OpenStore, AMembersStoreServesAloneOnlyAfterItHasLeft) {
  start(/*is_member=*/true);
  store_identity(SlotRanges::all());
  EXPECT_THAT(open(/*is_member=*/false).message(), ::testing::HasSubstr("--leave-set yes"));
  EXPECT_TRUE(has_identity());
  EXPECT_TRUE(open(/*is_member=*/false, IfMember::kLeave).ok());
  EXPECT_FALSE(has_identity());
  EXPECT_TRUE(open(/*is_member=*/false).ok());
}

TEST_F(OpenStore, ANodeThatNeverJoinedServesAlone) {
  start(/*is_member=*/true);
  store_identity({});
  EXPECT_TRUE(open(/*is_member=*/false).ok());
}

}  // namespace
}  // namespace syntropy::testing
