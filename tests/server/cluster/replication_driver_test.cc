#include "server/cluster/replication/replication_driver.h"

#include <gtest/gtest.h>
#include <spdlog/spdlog.h>

#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "tests/server/cluster/replicating_node.h"

namespace syntropy {
namespace {

using testing::ReplicatingNode;

// A shard: one node that leads, and others that follow it.
class ReplicationDriverTest : public ::testing::Test {
 protected:
  ReplicationDriverTest() : primary_(network_, 1), replica_(network_, 2), third_(network_, 3) {
    spdlog::set_level(spdlog::level::off);
    network_.run_until(1000);
  }

  void lead() {
    primary_.lead();
    run(10);
    ASSERT_TRUE(primary_.driver().leading());
  }
  void join(ReplicatingNode& node) {
    node.follow(primary_.peer());
    ASSERT_TRUE(network_.run_until([&] { return primary_.driver().followed_by({node.id()}); },
                                   network_.now() + 1000));
  }
  void run(TimeMs ms) { network_.run_until(network_.now() + ms); }
  bool is_proved(const ReplicatingNode& node) {
    return std::ranges::any_of(primary_.driver().status(network_.now()).replicas,
                               [&](const auto& replica) {
                                 return replica.id == node.id() && replica.equal_ms != UINT64_MAX;
                               });
  }
  /// True once the primary has found it equal.
  bool proved(const ReplicatingNode& node) {
    return network_.run_until([&] { return is_proved(node); }, network_.now() + 1000);
  }
  void die(const std::string& key) {
    ASSERT_TRUE(primary_.store().put(key, "v").ok());
    ASSERT_TRUE(primary_.store().erase(key).ok());
  }
  void cut(ReplicatingNode& a, ReplicatingNode& b) {
    network_.cut(a.host(), b.host());
    network_.cut(b.host(), a.host());
  }
  void heal(ReplicatingNode& a, ReplicatingNode& b) {
    network_.heal(a.host(), b.host());
    network_.heal(b.host(), a.host());
  }

  MemoryNetwork network_{1};
  ReplicatingNode primary_;
  ReplicatingNode replica_;
  ReplicatingNode third_;
};

// --- what is acknowledged ------------------------------------------------------------------------

TEST_F(ReplicationDriverTest, ReplicaAcknowledgesWhatIsOnItsDisk) {
  lead();
  join(replica_);
  replica_.work().hold_syncs();
  ASSERT_TRUE(primary_.store().put("k", "v").ok());
  EXPECT_FALSE(primary_.held_by(1, 200));
  EXPECT_TRUE(replica_.has_row("k")) << "it is there, and not yet for sure";
  replica_.work().release_syncs();
  EXPECT_TRUE(primary_.held_by(1, 200));
  EXPECT_EQ(primary_.driver().status(network_.now()).replicas.at(0).synced,
            primary_.store().log().offset());
}

TEST_F(ReplicationDriverTest, ReplicaWhoseSyncFailsAcknowledgesNothing) {
  lead();
  join(replica_);
  ASSERT_TRUE(primary_.held_by(1, 200));
  replica_.engine().fail_next_sync(Status::io_error("the disk fails"));
  ASSERT_TRUE(primary_.store().put("k", "v").ok());
  EXPECT_FALSE(primary_.held_by(1, 500));
  ASSERT_TRUE(replica_.has_row("k"));
  replica_.engine().lose_unsynced();
  EXPECT_FALSE(replica_.has_row("k"));
}

TEST_F(ReplicationDriverTest, WaitIsMetByAsManyReplicasAsItNeeds) {
  lead();
  join(replica_);
  join(third_);
  ASSERT_TRUE(primary_.held_by(2, 200));
  third_.work().hold_syncs();
  ASSERT_TRUE(primary_.store().put("k", "v").ok());
  EXPECT_TRUE(primary_.held_by(1, 200));
  EXPECT_FALSE(primary_.held_by(2, 200));
  EXPECT_FALSE(primary_.held_by(3, 200));
}

TEST_F(ReplicationDriverTest, EachWriteLeavesWithoutAnAcknowledgementOfTheLastOne) {
  lead();
  join(replica_);
  run(10);
  network_.cut(replica_.host(), primary_.host());  // an acknowledgement would wake the primary
  for (const char* const key : {"a", "b"}) {
    ASSERT_TRUE(primary_.store().put(key, "v").ok());
    run(0);
  }
  run(10);
  EXPECT_TRUE(replica_.has_row("a") && replica_.has_row("b"));
}

TEST_F(ReplicationDriverTest, AShardOfOneCommitsWhatItHasSynced) {
  lead();
  Leadership alone{.term = 1};
  alone.config.members = {primary_.id()};
  primary_.driver().set_shard(primary_.id(), {1, false}, alone);
  primary_.work().hold_syncs();
  ASSERT_TRUE(primary_.store().put("k", "v").ok());
  std::optional<bool> met;
  primary_.driver().await({WriteAcks::kMajority, 1, primary_.store().log().offset()}, UINT64_MAX,
                          [&met](bool is_met) { met = is_met; });
  run(100);
  EXPECT_FALSE(met.has_value());
  primary_.work().release_syncs();
  run(10);
  EXPECT_EQ(met, true);
}

TEST_F(ReplicationDriverTest, ANodeThatOwesRowsLeadsOnlyInAReset) {
  lead();
  join(replica_);
  ASSERT_TRUE(replica_.store().applier->begin_discard().ok());
  replica_.lead(2);
  run(100);
  EXPECT_FALSE(replica_.driver().leading());
  replica_.lead(3, /*is_reset=*/true);
  run(100);
  EXPECT_TRUE(replica_.driver().leading());
}

TEST_F(ReplicationDriverTest, AnEmptiedReplicaLeadsWithoutRows) {
  lead();
  join(replica_);
  ASSERT_TRUE(primary_.store().put("k", "v").ok());
  ASSERT_TRUE(primary_.held_by(1, 200));
  replica_.driver().empty_store();
  run(10);
  EXPECT_FALSE(replica_.has_row("k") || replica_.driver().settled());
  replica_.lead();
  run(10);
  ASSERT_TRUE(replica_.store().put("own", "v").ok());
  replica_.lead(2);
  run(10);
  EXPECT_TRUE(replica_.driver().leading() && replica_.has_row("own"));
}

TEST_F(ReplicationDriverTest, WhoWaitsIsToldNoWhenTheRoleEnds) {
  lead();
  join(replica_);
  replica_.work().hold_syncs();
  ASSERT_TRUE(primary_.store().put("k", "v").ok());
  run(20);
  std::optional<bool> met;
  primary_.driver().wait(primary_.store().log().offset(), 1, UINT64_MAX,
                         [&met](bool enough, uint64_t) { met = enough; });
  ASSERT_FALSE(met.has_value());
  primary_.follow(third_.peer());
  ASSERT_TRUE(met.has_value());
  EXPECT_FALSE(*met);
  std::optional<bool> later;
  primary_.driver().wait(0, 0, UINT64_MAX, [&later](bool enough, uint64_t) { later = enough; });
  EXPECT_EQ(later, false) << "a replica promises nothing, not even what needs nobody";
}

// The old primary may have written on, so one offset would stand for two records.
TEST_F(ReplicationDriverTest, PromotedReplicaBeginsALineageOfItsOwn) {
  lead();
  join(replica_);
  ASSERT_TRUE(primary_.store().put("k", "v").ok());
  ASSERT_TRUE(primary_.held_by(1, 200));
  replica_.lead();
  run(10);
  ASSERT_TRUE(replica_.store().put("k", "w").ok());
  EXPECT_NE(replica_.store().log().position().lineage(),
            primary_.store().log().position().lineage());
}

TEST_F(ReplicationDriverTest, NodeThatIsForgottenCountsNoMore) {
  lead();
  join(replica_);
  ASSERT_TRUE(primary_.held_by(1, 200));
  EXPECT_EQ(primary_.driver().good_replicas(network_.now(), 1000), 1u);
  network_.cut(replica_.host(), primary_.host());
  primary_.driver().drop(replica_.id());
  EXPECT_FALSE(primary_.driver().followed_by({replica_.id()}));
  EXPECT_FALSE(primary_.held_by(1, 200)) << "what it had acknowledged is worth nothing";
  EXPECT_EQ(primary_.driver().good_replicas(network_.now(), 1000), 0u);
}

TEST_F(ReplicationDriverTest, ReplicaIsGoodAsLongAsItWasHeardLately) {
  lead();
  join(replica_);
  ASSERT_TRUE(primary_.held_by(1, 200));
  network_.cut(replica_.host(), primary_.host());
  run(500);
  const uint64_t lag_ms = primary_.driver().status(network_.now()).replicas.at(0).lag_ms;
  ASSERT_GT(lag_ms, 400u);
  EXPECT_EQ(primary_.driver().good_replicas(network_.now(), lag_ms), 1u);
  EXPECT_EQ(primary_.driver().good_replicas(network_.now(), lag_ms - 1), 0u);
  EXPECT_TRUE(primary_.driver().followed_by({replica_.id()}));
}

// By this the others judge whether it may be elected.
TEST_F(ReplicationDriverTest, CopyIsWorthNothingBeforeItHasArrived) {
  replica_.follow(primary_.peer());
  run(100);
  EXPECT_FALSE(replica_.driver().own().complete);
  lead();
  join(replica_);
  EXPECT_TRUE(replica_.driver().own().complete);
}

TEST_F(ReplicationDriverTest, AllOfTheNodesHaveToFollow) {
  lead();
  join(replica_);
  EXPECT_TRUE(primary_.driver().followed_by({}));
  EXPECT_FALSE(primary_.driver().followed_by({replica_.id(), third_.id()}));
  join(third_);
  EXPECT_TRUE(primary_.driver().followed_by({replica_.id(), third_.id()}));
}

TEST_F(ReplicationDriverTest, RolesThatCannotBeChangedAreTriedAgainAndNobodyIsServedMeanwhile) {
  primary_.engine().fail_next_write(Status::io_error("the disk fails"));
  primary_.lead();
  replica_.follow(primary_.peer());
  run(400);
  EXPECT_FALSE(primary_.driver().leading());
  EXPECT_FALSE(primary_.driver().followed_by({replica_.id()}));
  EXPECT_FALSE(primary_.store().put("k", "v").ok());
  ASSERT_TRUE(primary_.engine().recover().ok());
  run(1000);
  EXPECT_TRUE(primary_.driver().leading());
  EXPECT_TRUE(primary_.driver().followed_by({replica_.id()}));
}

TEST_F(ReplicationDriverTest, WritesStopAtThePointThatIsTold) {
  lead();
  ASSERT_TRUE(primary_.store().put("before", "v").ok());
  std::optional<LogPoint> stopped;
  primary_.driver().pause_writes([&stopped](const LogPoint& point) { stopped = point; });
  ASSERT_TRUE(primary_.store().put("meanwhile", "v").ok());
  run(10);
  ASSERT_TRUE(stopped.has_value());
  EXPECT_EQ(stopped->offset, primary_.store().log().offset());
  EXPECT_FALSE(primary_.store().put("after", "v").ok());
  primary_.driver().resume_writes([] {});
  run(10);
  EXPECT_TRUE(primary_.store().put("after", "v").ok());
}

// --- what is proved, and may be purged -----------------------------------------------------------

TEST_F(ReplicationDriverTest, PurgesWhatAllOfTheShardHold) {
  lead();
  primary_.set_others(std::vector{replica_.id()});
  join(replica_);
  die("k");
  run(1000);
  EXPECT_FALSE(primary_.has_row("k"));
  EXPECT_FALSE(replica_.has_row("k"));
}

TEST_F(ReplicationDriverTest, PurgesNothingWhileANodeOfTheShardIsAway) {
  lead();
  primary_.set_others(std::vector{replica_.id(), third_.id()});
  join(replica_);
  die("k");
  ASSERT_TRUE(proved(replica_));
  run(1000);
  EXPECT_TRUE(primary_.has_row("k")) << "the third may bring back what was deleted";
  join(third_);
  run(1000);
  EXPECT_FALSE(primary_.has_row("k"));
}

TEST_F(ReplicationDriverTest, PurgesNothingWhileNobodyCanTellWhoIsOfTheShard) {
  lead();
  primary_.set_others(std::nullopt);
  join(replica_);
  die("k");
  run(1000);
  EXPECT_TRUE(primary_.has_row("k"));
  primary_.set_others(std::vector{replica_.id()});
  run(1000);
  EXPECT_FALSE(primary_.has_row("k"));
}

TEST_F(ReplicationDriverTest, PurgesWhatTheFirstOfTheProofsCoversAndNoMore) {
  lead();
  primary_.set_others(std::vector{replica_.id(), third_.id()});
  join(replica_);
  join(third_);
  die("old");
  run(1000);
  ASSERT_FALSE(primary_.has_row("old"));
  // One of them is silent from here on, and its last proof stands.
  for (ReplicatingNode* silent : {&replica_, &third_}) {
    const std::string key = silent == &replica_ ? "a" : "b";
    cut(primary_, *silent);
    run(5);
    die(key);
    run(1000);
    EXPECT_TRUE(primary_.has_row(key)) << "only the other one is proved to have it";
    heal(primary_, *silent);
    run(1000);
    EXPECT_FALSE(primary_.has_row(key));
  }
}

TEST_F(ReplicationDriverTest, WhoHasJustComeIsProvedBeforeAnythingIsPurged) {
  lead();
  primary_.set_others(std::vector{replica_.id()});
  join(replica_);
  ASSERT_TRUE(proved(replica_));
  // It isn't known to be of the shard yet, and doesn't get as far as to compare its rows.
  third_.follow(primary_.peer());
  ASSERT_TRUE(network_.run_until(
      [&] { return primary_.driver().status(network_.now()).replicas.size() == 2; },
      network_.now() + 1000));
  third_.work().hold_jobs();
  EXPECT_FALSE(primary_.driver().followed_by({third_.id()}));
  EXPECT_EQ(primary_.driver().good_replicas(network_.now(), 1000), 1u);
  die("k");
  run(1000);
  EXPECT_TRUE(primary_.has_row("k"));
  third_.work().release_jobs();
  run(1000);
  EXPECT_FALSE(primary_.has_row("k"));
}

TEST_F(ReplicationDriverTest, NewReignIsProvedAnew) {
  lead();
  primary_.set_others(std::vector{replica_.id()});
  join(replica_);
  ASSERT_TRUE(proved(replica_));
  EXPECT_FALSE(is_proved(third_));
  network_.cut(replica_.host(), primary_.host());
  primary_.lead();
  run(50);
  EXPECT_FALSE(is_proved(replica_));
  EXPECT_FALSE(primary_.held_by(1, 50)) << "what it acknowledged was of another lineage";
  die("k");
  run(1000);
  EXPECT_TRUE(primary_.has_row("k"));
}

}  // namespace
}  // namespace syntropy
