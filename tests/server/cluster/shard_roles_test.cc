// What a whole node promises as a primary, as a replica, and between the two. tests/server/cluster/shipping has the
// rules of the log itself.
#include <gtest/gtest.h>

#include <memory>
#include <optional>
#include <string>

#include "tests/server/cluster/quorum_scene.h"

namespace syntropy::testing {
namespace {

class ShardRoles : public QuorumScene {
 protected:
  using Outcome = std::shared_ptr<std::optional<Status>>;

  // Node 0 becomes the primary.
  void SetUp() override {
    form(1, 3);
    ASSERT_TRUE(run_until([&] { return admits(node(0)); }, kFailoverMs));
    ASSERT_EQ(set_nx(node(0), other_key_, WriteAcks::kAll), Reply::kAbsent);
  }

  /// Of a wait for the copies of the node's last write. It is set when that wait has ended.
  static Outcome await_copies(SimNode& at, WriteAcks acks, TimeMs timeout_ms) {
    const auto outcome = std::make_shared<std::optional<Status>>();
    at.cluster().await({acks, at.cluster().gate().routing()->quorum.term, at.last_write_end()},
                       timeout_ms, [outcome](const Status& ended) { *outcome = ended; });
    return outcome;
  }
  bool has_copies(WriteAcks acks) {
    const Outcome outcome = await_copies(node(0), acks, 300);
    return run_until([&] { return outcome->has_value(); }, 2000) && (*outcome)->ok();
  }
};

TEST_F(ShardRoles, ReplicaAcknowledgesWhatIsOnItsDisk) {
  node(2).hang_disk(DiskHang::kSyncs);
  ASSERT_TRUE(put(node(0), key_).ok());
  EXPECT_TRUE(has_copies(WriteAcks::kMajority));
  EXPECT_TRUE(has_durable(node(1), key_));
  EXPECT_FALSE(has_copies(WriteAcks::kAll));
  node(2).hang_disk(DiskHang::kNone);
  EXPECT_TRUE(has_copies(WriteAcks::kAll));
  EXPECT_TRUE(has_durable(node(2), key_));
}

TEST_F(ShardRoles, ReplicaWhoseSyncFailsAcknowledgesNothing) {
  fail_disk(node(2));
  ASSERT_TRUE(put(node(0), key_).ok());
  EXPECT_FALSE(has_copies(WriteAcks::kAll));
  EXPECT_FALSE(has_durable(node(2), key_));
  node(2).disk().mend();
  EXPECT_TRUE(run_until([&] { return has_key(node(2), key_); }, kFailoverMs));
}

TEST_F(ShardRoles, EachWriteLeavesWithoutAnAcknowledgementOfTheLastOne) {
  // An acknowledgement would wake the primary.
  for (const size_t replica : {1, 2}) network_.cut(node(replica).host(), node(0).host());
  for (const char* const key : {"a", "b"}) {
    ASSERT_TRUE(put(node(0), key).ok());
    run(0);
  }
  run(50);
  EXPECT_TRUE(has_durable(node(1), "a") && has_durable(node(1), "b"));
  EXPECT_FALSE(has_key(node(1), "a")) << "a replica shows only what is committed";
}

TEST_F(ShardRoles, WhoWaitsIsToldNoWhenTheRoleEnds) {
  cut_off(0);
  ASSERT_TRUE(put(node(0), key_).ok());
  const Outcome outcome = await_copies(node(0), WriteAcks::kMajority, 10 * kFailoverMs);
  ASSERT_NE(await_heir(1, 2), nullptr);
  heal(0);
  ASSERT_TRUE(run_until([&] { return outcome->has_value(); }, kFailoverMs));
  EXPECT_FALSE((*outcome)->ok());
}

// The old primary may have written on, so one offset would stand for two commits.
TEST_F(ShardRoles, PromotedReplicaBeginsALineageOfItsOwn) {
  const LineageId former = node(0).log().position().lineage();
  node(0).kill();
  SimNode* const heir = await_leader();
  ASSERT_NE(heir, nullptr);
  EXPECT_TRUE(heir->log().position().lineage() != former);
}

// CLUSTER RESET.
TEST_F(ShardRoles, AnEmptiedReplicaLeadsWithoutRows) {
  SimNode& emptied = node(2);
  ASSERT_TRUE(run_until([&] { return has_key(emptied, other_key_); }, kFailoverMs));
  cut_off(2);
  ASSERT_TRUE(emptied.cluster().reset(/*hard=*/false).ok());
  ASSERT_TRUE(run_until([&] { return emptied.is_writer(); }, kFailoverMs));
  EXPECT_FALSE(has_row(emptied, other_key_));
  EXPECT_EQ(emptied.keyspace().key_count(0), 0U);
  run(100);
  ASSERT_TRUE(put(emptied, key_).ok());
  emptied.kill();
  emptied.start();
  ASSERT_TRUE(run_until([&] { return emptied.is_writer(); }, kFailoverMs));
  EXPECT_TRUE(has_key(emptied, key_)) << "only the first election empties the store";
  EXPECT_FALSE(has_row(emptied, other_key_));
}

TEST_F(ShardRoles, NodeThatIsForgottenCountsNoMore) {
  ASSERT_EQ(node(0).cluster().good_replicas(kFailoverMs), 2U);
  cut_off(2);
  forget(0, 2);
  run(10);
  EXPECT_EQ(node(0).cluster().good_replicas(kFailoverMs), 1U);
}

TEST_F(ShardRoles, ReplicaIsGoodAsLongAsItWasHeardLately) {
  network_.cut(node(2).host(), node(0).host());
  run(600);
  ASSERT_EQ(set_nx(node(0), key_), Reply::kAbsent);
  EXPECT_EQ(node(0).cluster().good_replicas(kFailoverMs), 2U);
  EXPECT_EQ(node(0).cluster().good_replicas(400), 1U);
}

TEST_F(ShardRoles, NodeThatCannotBeginItsLogServesNobodyUntilItCan) {
  node(0).kill();
  const auto serves = [&] { return admits(node(1)) || admits(node(2)); };
  for (const size_t index : {1, 2}) node(index).disk().log().set_full(true);
  EXPECT_FALSE(run_until(serves, 5 * settings_.node_timeout));
  for (const size_t index : {1, 2}) node(index).disk().log().set_full(false);
  ASSERT_TRUE(run_until(serves, kFailoverMs));
  EXPECT_EQ(get(admits(node(1)) ? node(1) : node(2), other_key_), Reply::kPresent);
}

TEST_F(ShardRoles, AHandOverLosesNoWriteThatItsPrimaryHasTaken) {
  ASSERT_TRUE(node(0).cluster().hand_over({.to = node(1).id()}).ok());
  int taken = 0;
  for (; node(0).serves(0) && put(node(0), std::to_string(taken)).ok(); ++taken) {
    ASSERT_LT(taken, 10'000);
    run(1);
  }
  ASSERT_TRUE(run_until([&] { return admits(node(1)); }, kFailoverMs));
  for (int i = 0; i < taken; ++i) EXPECT_TRUE(has_key(node(1), std::to_string(i))) << i;
}

}  // namespace
}  // namespace syntropy::testing
