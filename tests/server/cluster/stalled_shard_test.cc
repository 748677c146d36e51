// Shards that can't elect a primary: why they must not, how they go on, and that other shards still can.
#include <gtest/gtest.h>

#include "tests/server/cluster/quorum_scene.h"

namespace syntropy::testing {
namespace {

// Node 3 is the replica of node 0. A mark has only a term and an offset. So the replica and the witness
// can't tell a primary that has only begun a term from one that has acknowledged writes before that.
class WitnessAheadTest : public QuorumScene {
 protected:
  void SetUp() override {
    form(3, 6);
    ASSERT_EQ(set_nx(node(0), key_), Reply::kAbsent);
    run(kCommitStoredMs);
    node(3).kill();
  }

  // Only the witness hears of that term.
  void salvage_primary_in_a_new_term() {
    node(0).kill();
    node(0).start();
    ASSERT_EQ(await_leader(), &node(0));
    node(0).kill();
    node(0).salvage();
    node(0).start();
    node(3).start();
  }
  void recover_at(size_t heir) {
    ASSERT_TRUE(node(heir).membership().recover({}, node(heir).now()).ok());
    node(heir).cluster().obey_membership();
    ASSERT_TRUE(run_until([&] { return admits(node(heir)); }, 5 * settings_.node_timeout));
    ASSERT_TRUE(run_until([&] { return at_rest() && all_have_witnesses(); }, kFailoverMs));
  }
};

TEST_F(WitnessAheadTest, AReplicaThatLacksOnlyATermGoesOnAfterARecovery) {
  salvage_primary_in_a_new_term();
  ASSERT_EQ(await_leader(), nullptr);
  recover_at(3);
  EXPECT_EQ(get(node(3), key_), Reply::kPresent);
  EXPECT_EQ(set_nx(node(3), other_key_), Reply::kAbsent);
}

TEST_F(WitnessAheadTest, AReplicaThatLacksAWriteBeforeThatTermIsNotElected) {
  run(3 * settings_.node_timeout);
  ASSERT_EQ(set_nx(node(0), other_key_), Reply::kAbsent);
  salvage_primary_in_a_new_term();
  ASSERT_EQ(await_leader(), nullptr);
  // `syntropy cluster recover` chooses the salvaged node, because it has more keys.
  recover_at(0);
  EXPECT_EQ(get(node(0), other_key_), Reply::kPresent);
  EXPECT_TRUE(has_key(node(3), other_key_));
}

// The first two of seven shards have three members. Each has lost its primary, and has a salvaged replica.
// So its other replica reaches a majority of the members, and still can't be elected. The parameter
// shifts the next failure against the attempts of those replicas.
class HopelessCandidateTest : public QuorumScene, public ::testing::WithParamInterface<TimeMs> {
 protected:
  static constexpr size_t kShards = 7;

  void SetUp() override {
    form(kShards, 2 * kShards + 2);
    for (const size_t primary : {0, 1}) {
      SimNode& salvaged = node(2 * kShards + primary);
      node(primary).kill();
      salvaged.kill();
      salvaged.salvage();
      salvaged.start();
    }
    run(8 * settings_.node_timeout + GetParam());
  }
};

TEST_P(HopelessCandidateTest, AnotherShardFailsOverInTime) {
  SimNode& heir = node(kShards + 2);
  node(2).kill();
  EXPECT_TRUE(
      run_until([&] { return heir.serves(kSlotCount * 2 / kShards); }, 2 * settings_.node_timeout));
}

INSTANTIATE_TEST_SUITE_P(Moments, HopelessCandidateTest, ::testing::Values(300, 900, 1200, 1500));

}  // namespace
}  // namespace syntropy::testing
