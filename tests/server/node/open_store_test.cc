// What a start takes from the store, whatever the options say.
#include "server/cluster/opening/open_store.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <optional>
#include <string>
#include <utility>

#include "server/cluster/replication/migrate/old_history.h"
#include "server/cluster/replication/term_lineage.h"
#include "server/cluster/state_store.h"
#include "storage/engine/commit_log.h"
#include "storage/keyspace/tick.h"
#include "storage/row/local_keys.h"
#include "storage/row/local_records.h"
#include "storage/row/sites/site_list.h"
#include "storage/upkeep/active_expiry.h"
#include "tests/support/engine_helpers.h"
#include "tests/support/manual_clock.h"
#include "tests/support/memory_disk.h"

namespace syntropy::testing {
namespace {

constexpr Term kOldTerm = 7;
constexpr uint64_t kOldOffset = 900'000;

class OpenStore : public ::testing::Test {
 protected:
  // Ends the last process. The engine compacts as soon as it is open, as RocksDB may.
  Status open(bool is_member, IfMember if_member = IfMember::kRefuse) {
    keyspace_.reset();
    purge_.set_mode(PurgePolicy::Mode::kImmediate);
    options_.new_writer_id = random_.next() | 1;
    const auto open_engine = [this](bool as_member) -> Result<Engine*> {
      disk_.kill();
      disk_.options().is_member = as_member;
      disk_.plan_end_after(std::exchange(changes_until_kill_, std::nullopt));
      if (Status opened = disk_.open(); !opened.ok()) return opened;
      EXPECT_TRUE(disk_.tables().compact({}, {}).ok());
      return &engine();
    };
    auto opened = open_store(open_engine, clock_, purge_, options_,
                             {.is_member = is_member, .if_member = if_member}, random_);
    if (opened.ok()) keyspace_ = std::move(*opened);
    return opened.status();
  }
  void start(bool is_member) { ASSERT_TRUE(open(is_member).ok()); }
  Engine& engine() { return disk_.engine(); }
  CommitLog& log() { return *engine().log(); }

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
    EXPECT_TRUE(engine().compact({}, {}).ok());
    const auto rows = engine().iterate({}, kRowKeysEnd, nullptr);
    rows->seek({});
    return rows->valid();
  }
  void store_identity(const SlotRanges& slots) {
    MembershipState state;
    state.id = NodeId::random(random_);
    state.store = 1;
    state.ownership.slots = slots;
    ASSERT_TRUE(StateStore(engine()).save(state, StateStore::Keep::kLog).ok());
  }
  bool has_identity() { return StateStore(engine()).load()->has_value(); }
  LineageId new_lineage(Term term, bool is_reset = false) {
    return make_lineage(LineageId::random(random_), term, is_reset);
  }
  // What a member of version 1.x has left.
  void store_old_log(const LogPosition& position, uint64_t committed,
                     std::optional<uint64_t> owed_offset = std::nullopt) {
    const LineageId lineage = position.history.back().id;
    std::string history;
    encode_history(position.history, &history);
    std::string offset = encode_u64(position.offset);
    if (owed_offset) offset += std::string(lineage.bytes()) + encode_u64(*owed_offset);
    std::string point;
    put_log_point({lineage, committed}, &point);
    EXPECT_TRUE(put(engine(), meta_key("replication/history"), history).ok());
    EXPECT_TRUE(put(engine(), meta_key("replication/offset"), offset).ok());
    EXPECT_TRUE(put(engine(), meta_key("replication/committed"), point).ok());
    store_identity(SlotRanges::all());
    EXPECT_TRUE(engine().put_own("cluster/ships-log", std::nullopt).ok());
  }
  // In term kOldTerm at kOldOffset. Returns its last lineage.
  LineageId store_old_member(std::optional<uint64_t> owed_offset = std::nullopt) {
    const LineageId lineage = new_lineage(kOldTerm);
    store_old_log({{{LineageId::random(random_), 0}, {lineage, 100}}, kOldOffset}, 0, owed_offset);
    return lineage;
  }
  // The verdict on this store's tail, if a member with that old log is elected.
  std::optional<TailFilter> judge_against(const LogPosition& old) {
    History primary = rename_old_history(old, random_);
    primary.push_back({new_lineage(kOldTerm + 2), old.offset});
    EXPECT_EQ(log().position().common_offset({primary, old.offset}), std::nullopt);
    const Result<std::optional<TailFilter>> verdict = judge_unrelated_tail(
        engine(), {.position = log().position(), .committed = log().state().committed}, primary);
    EXPECT_TRUE(verdict.ok());
    return verdict.ok() ? *verdict : std::nullopt;
  }

  ManualClock clock_;
  SeededRandom random_{1};
  PurgePolicy purge_{PurgePolicy::Mode::kNever};
  MemoryDisk disk_{1, &purge_};
  KeyspaceOptions options_;
  std::optional<uint64_t> changes_until_kill_;  // of the next start
  std::unique_ptr<Keyspace> keyspace_;
};

TEST_F(OpenStore, ASiteKeepsItsTombstonesWithoutOptions) {
  options_.is_site = true;
  start(/*is_member=*/false);
  leave_tombstone();
  ASSERT_TRUE(engine().flush().ok());
  options_.is_site = false;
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

TEST_F(OpenStore, ARefusedStartLeavesAMembersLogAsItIs) {
  start(/*is_member=*/true);
  store_identity(SlotRanges::all());
  keyspace_.reset();
  ASSERT_TRUE(log().lead(make_lineage(LineageId::random(random_), 3, false)).ok());
  ASSERT_TRUE(put(engine(), meta_key("uncommitted"), "v").ok());
  ASSERT_TRUE(engine().sync().ok());
  const LogPosition position = log().position();
  ASSERT_FALSE(open(/*is_member=*/false).ok());
  start(/*is_member=*/true);
  EXPECT_EQ(log().position(), position);
  EXPECT_LT(log().state().committed, position.offset);
}

TEST_F(OpenStore, AMemberWhoseLastCommitMadeItASiteCannotLeave) {
  start(/*is_member=*/true);
  store_identity(SlotRanges::all());
  keyspace_.reset();
  ASSERT_TRUE(log().lead(make_lineage(LineageId::random(random_), 3, false)).ok());
  const SiteList list{.self = 1,
                      .sites = {{.id = 1, .name = "site", .standing = SiteStanding::kActive}}};
  std::string row;
  encode_row({RowKind::kString, {1, 1}, 0, encode_site_list(list)}, &row);
  ASSERT_TRUE(put(engine(), site_list_row_key(), row).ok());
  ASSERT_TRUE(engine().sync().ok());
  EXPECT_THAT(open(/*is_member=*/false, IfMember::kLeave).message(),
              ::testing::HasSubstr("member of a linked site"));
  start(/*is_member=*/true);
  EXPECT_LT(log().state().committed, log().state().end);
}

TEST_F(OpenStore, AKilledStandaloneStoreStartsAsAMemberWithAllItsKeys) {
  start(/*is_member=*/false);
  {
    Tick tick(*keyspace_);
    tick.begin_command(clock_.wall_ms(), ReadTier::kDisk);
    tick.begin_write();
    tick.put(0, "key", RowKind::kString, "v", 0);
    ASSERT_TRUE(tick.commit().ok());
  }
  start(/*is_member=*/true);
  EXPECT_EQ(keyspace_->key_count(0), 1U);
  EXPECT_EQ(log().state().committed, log().state().end);
}

TEST_F(OpenStore, AnOldMemberKeepsItsTermAndOffsetOverAKillAtAnyPoint) {
  uint64_t changes = 0;
  for (bool was_killed = true; was_killed; ++changes) {
    SCOPED_TRACE(changes);
    ASSERT_TRUE(open(/*is_member=*/false, IfMember::kLeave).ok());
    const LineageId old = store_old_member();
    changes_until_kill_ = changes;
    start(/*is_member=*/true);
    was_killed = disk_.has_passed_end();
    start(/*is_member=*/true);
    const LogPosition position = log().position();
    EXPECT_EQ(term_of(position), kOldTerm);
    EXPECT_EQ(position.offset, kOldOffset);
    EXPECT_NE(position.lineage(), old) << "another member would go on with this log";
    EXPECT_FALSE(log().state().is_installing);
    start(/*is_member=*/true);
    EXPECT_EQ(log().position(), position);
  }
  EXPECT_GT(changes, 3U);
}

TEST_F(OpenStore, AnOldMemberWithHalfACopyVotesAndIsNotWhole) {
  store_old_member(/*owed_offset=*/kOldOffset + 5);
  start(/*is_member=*/true);
  EXPECT_EQ(log().position().offset, kOldOffset);
  EXPECT_TRUE(log().state().is_installing);
  EXPECT_THAT(open(/*is_member=*/false, IfMember::kLeave).message(),
              ::testing::HasSubstr("has only a part"));
}

TEST_F(OpenStore, AnOldMemberThatWasSalvagedIsBehindAllOthers) {
  store_old_member(/*owed_offset=*/UINT64_MAX);
  start(/*is_member=*/true);
  EXPECT_EQ(term_of(log().position()), 0U);
  EXPECT_EQ(log().position().offset, 0U);
  EXPECT_FALSE(log().state().is_installing);
}

TEST_F(OpenStore, AnOldMemberThatIsMerelyBehindHasNoTail) {
  for (const bool merges : {false, true}) {
    ASSERT_TRUE(open(/*is_member=*/false, IfMember::kLeave).ok());
    const History old{{merges ? LineageId::random(random_) : new_lineage(kOldTerm), 0}};
    store_old_log({old, kOldOffset}, /*committed=*/kOldOffset);
    start(/*is_member=*/true);
    EXPECT_EQ(judge_against({old, kOldOffset + 50}), std::nullopt);
  }
}

TEST_F(OpenStore, AnOldMembersTailIsARollbackOnlyIfItWasCommitted) {
  const History old{{new_lineage(kOldTerm), 0}};
  for (const uint64_t committed : {kOldOffset - 50, kOldOffset - 49}) {
    ASSERT_TRUE(open(/*is_member=*/false, IfMember::kLeave).ok());
    store_old_log({old, kOldOffset}, committed);
    start(/*is_member=*/true);
    const std::optional<TailFilter> verdict = judge_against({old, kOldOffset - 50});
    EXPECT_EQ(verdict.has_value(), committed > kOldOffset - 50);
    EXPECT_EQ(verdict && verdict->is_rollback, verdict.has_value());
  }
}

TEST_F(OpenStore, AnOldMemberSetsItsTailAsideOnlyIfItHasMissedTheReset) {
  const Lineage first{new_lineage(kOldTerm), 0};
  const Lineage reset{new_lineage(kOldTerm + 1, /*is_reset=*/true), 100};
  for (const History& own : {History{first}, History{first, reset}}) {
    ASSERT_TRUE(open(/*is_member=*/false, IfMember::kLeave).ok());
    store_old_log({own, 200}, /*committed=*/0);
    start(/*is_member=*/true);
    EXPECT_EQ(judge_against({{first, reset}, kOldOffset}).has_value(), own.size() == 1);
  }
}

TEST_F(OpenStore, TheReplacedPrimaryOfAMergingShardSetsItsNewerRowsAside) {
  const Lineage first{LineageId::random(random_), 0};
  store_old_log({{first}, 200}, /*committed=*/0);
  start(/*is_member=*/true);
  EXPECT_EQ(judge_against({{first, {LineageId::random(random_), 100}}, kOldOffset}), TailFilter());
}

TEST_F(OpenStore, ANodeThatNeverJoinedServesAlone) {
  start(/*is_member=*/true);
  store_identity({});
  EXPECT_TRUE(open(/*is_member=*/false).ok());
}

}  // namespace
}  // namespace syntropy::testing
