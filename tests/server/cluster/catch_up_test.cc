// How whole nodes catch up: by the log, by a truncation, or by a snapshot. The shard survives the loss of its
// primary meanwhile.
#include <gtest/gtest.h>

#include <functional>
#include <set>
#include <string>

#include "storage/types/set.h"
#include "tests/server/cluster/quorum_scene.h"
#include "tests/simulation/long_writes.h"

namespace syntropy::testing {
namespace {

class CatchUp : public QuorumScene {
 protected:
  // Node 0 becomes the primary, and commits `key_`.
  void SetUp() override {
    settings_.part_limits.elements = settings_.part_limits.wide_elements = 12;
    form(1, 3);
    ASSERT_TRUE(run_until([&] { return admits(node(0)); }, kFailoverMs));
    ASSERT_EQ(set_nx(node(0), key_), Reply::kAbsent);
    run(1000);
  }

  void write(const std::function<void(Tick&)>& command) {
    ASSERT_TRUE(node(0).write(node(0).generation(), command).ok());
  }
  void put_keys(const std::string& prefix, int count) {
    for (int i = 0; i < count; ++i) ASSERT_TRUE(put(node(0), prefix + std::to_string(i)).ok());
  }
  /// The primary gets writes that no replica has, and all members restart.
  void restart_ahead_of_replicas(int writes) {
    for (const size_t replica : {1, 2}) node(replica).kill();
    put_keys("uncommitted", writes);
    run(50);
    node(0).kill();
    for (const auto& member : nodes_) member->start();
  }
  /// The primary runs `writes` while it is cut off. Returns its successor, when the link is whole again.
  SimNode& replace_after(const std::function<void()>& writes) {
    cut_off(0);
    writes();
    SimNode* const heir = await_heir(1, 2);
    EXPECT_NE(heir, nullptr);
    heal(0);
    return heir != nullptr ? *heir : node(1);
  }

  static Summary root_of(SimNode& member) {
    const Result<RowTrees::Frozen> frozen = member.trees().freeze(SlotRanges::all(), {});
    EXPECT_TRUE(frozen.ok()) << frozen.status().message();
    return frozen.ok() ? frozen->tree->node(0, 0) : Summary();
  }
  /// Waits until the replica equals its primary. Returns whether it has installed a snapshot for that.
  bool takes_snapshot(size_t index, SimNode& primary) {
    bool has_installed = false;
    const auto is_level = [&] {
      has_installed = has_installed || node(index).is_installing();
      return is_in_sync(node(index), primary);
    };
    EXPECT_TRUE(run_until(is_level, kFailoverMs));
    EXPECT_EQ(node(index).keyspace().key_count(0), primary.keyspace().key_count(0));
    EXPECT_TRUE(root_of(node(index)) == root_of(primary));
    return has_installed;
  }
  void expect_heir_with_commit() {
    const auto has_heir = [&] { return admits(node(1)) || admits(node(2)); };
    ASSERT_TRUE(run_until(has_heir, 5 * settings_.node_timeout));
    EXPECT_EQ(set_nx(admits(node(1)) ? node(1) : node(2), key_), Reply::kPresent);
  }
};

TEST_F(CatchUp, ShardGoesOnIfItsPrimaryIsLostWhileBothReplicasFetchALongTail) {
  restart_ahead_of_replicas(2000);
  for (const size_t replica : {1, 2})
    network_.set_link(node(0).host(), node(replica).host(), 40, 40);
  const uint64_t had = node(1).log_end();
  ASSERT_TRUE(run_until([&] { return node(1).log_end() > had; }, kFailoverMs));
  cut_off(0);
  expect_heir_with_commit();
}

TEST_F(CatchUp, ReplicaReadsOnFromTheLogAfterARestartOfAllMembers) {
  restart_ahead_of_replicas(20);
  ASSERT_EQ(await_leader(), &node(0));
  EXPECT_FALSE(takes_snapshot(1, node(0)));
  EXPECT_TRUE(has_key(node(1), "uncommitted19"));
}

TEST_F(CatchUp, ReplacedPrimaryTruncatesItsWrites) {
  std::set<std::string> members;
  for (int i = 0; i < 20; ++i) {
    const std::string_view names[] = {*members.insert(std::to_string(i)).first};
    write([&](Tick& tick) { add_members(tick, 0, other_key_, names); });
  }
  run(1000);
  SimNode& heir = replace_after([&] {
    ASSERT_TRUE(erase(node(0), key_).ok());
    ASSERT_TRUE(erase(node(0), other_key_).ok());
    put_keys("uncommitted", 20);
  });
  EXPECT_FALSE(takes_snapshot(0, heir));
  EXPECT_EQ(members_at(node(0), other_key_), members) << "the parts must come back to life";
}

TEST_F(CatchUp, ReplacedPrimaryTruncatesManySegments) {
  SimNode& heir = replace_after([&] { put_keys("uncommitted", 2000); });
  EXPECT_FALSE(takes_snapshot(0, heir));
}

TEST_F(CatchUp, ReplacedPrimaryTruncatesAFlush) {
  SimNode& heir = replace_after([&] { write([](Tick& tick) { tick.flush_db(0); }); });
  EXPECT_FALSE(takes_snapshot(0, heir));
  EXPECT_TRUE(has_key(node(0), key_));
}

TEST_F(CatchUp, ReplacedPrimaryThatIsFarBehindLosesItsWritesToASnapshot) {
  cut_off(0);
  put_keys("uncommitted", 20);
  SimNode* const heir = await_heir(1, 2);
  ASSERT_NE(heir, nullptr);
  ASSERT_TRUE(run_until([&] { return admits(*heir); }, kFailoverMs));
  outrun_backlog(*heir, other_key_);
  heal(0);
  EXPECT_TRUE(takes_snapshot(0, *heir));
  EXPECT_FALSE(has_key(node(0), "uncommitted0"));
}

TEST_F(CatchUp, ReplicaThatInstallsASnapshotVotesForTheOneWithAllCommits) {
  node(2).kill();
  put_keys("committed", 500);
  outrun_backlog(node(0), "filler");
  ASSERT_EQ(set_nx(node(0), other_key_), Reply::kAbsent);
  node(2).start();
  ASSERT_TRUE(run_until([&] { return node(2).is_installing(); }, kFailoverMs));
  cut_off(0);
  ASSERT_TRUE(run_until([&] { return admits(node(1)); }, kFailoverMs));
  EXPECT_EQ(set_nx(node(1), other_key_), Reply::kPresent);
}

// Each member compacts by itself. So they have other dead rows when the trees begin to cover these.
TEST_F(CatchUp, MembersOfAShardThatBecomesASiteGetTheSameDeadRows) {
  std::string tombstone;
  encode_row({RowKind::kTombstone, {node(0).keyspace().latest_stamp(), 1}, 0, {}}, &tombstone);
  for (const auto& member : nodes_) {
    member->set_amendment(
        [](ClusterNodeOptions* options) { options->replication.check_interval_ms = 0; });
    member->configure();
  }
  run(100);
  for (const auto& member : nodes_) {
    const std::string row_key = row_key_of("deleted" + std::to_string(member->index()));
    const TableRecord record{row_key, tombstone};
    ASSERT_TRUE(member->log().write_to_tables({&record, 1}).ok());
  }
  ASSERT_TRUE(node(0).keyspace().become_site().ok());
  ASSERT_TRUE(put(node(0), "deleted1").ok());
  const auto are_equal = [&] {
    EXPECT_FALSE(node(1).is_installing() && node(2).is_installing()) << "nobody could be elected";
    return is_in_sync(node(1), node(0)) && has_row(node(1), "deleted0") &&
           is_in_sync(node(2), node(0)) && has_row(node(2), "deleted0");
  };
  ASSERT_TRUE(run_until(are_equal, kFailoverMs));
  for (const size_t replica : {1, 2}) {
    EXPECT_TRUE(root_of(node(replica)) == root_of(node(0))) << replica;
    EXPECT_FALSE(has_row(node(replica), "deleted2")) << replica;
    EXPECT_EQ(node(replica).cluster().replication().failed_checks, 0U) << replica;
  }
}

}  // namespace
}  // namespace syntropy::testing
