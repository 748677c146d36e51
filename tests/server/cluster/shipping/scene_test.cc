// One fault at a chosen moment, in the shard of the simulation.
#include <gtest/gtest.h>

#include <memory>

#include "tests/server/cluster/shipping/sim_shard.h"

namespace syntropy::shipping {
namespace {

using WriteId = SimShard::WriteId;

class ShippingScene : public ::testing::Test {
 protected:
  // Member 0 leads, and all have one write.
  SimShard& begin(const ShardSetting& setting = {}) {
    shard_ = std::make_unique<SimShard>(1, setting);
    EXPECT_TRUE(shard_->lead_all(0));
    commit(0);
    level();
    first_installs_ = shard_->installs();
    return *shard_;
  }
  void TearDown() override { EXPECT_EQ(shard_->violation(), ""); }

  WriteId write(size_t leader, size_t bytes = 20) {
    const std::optional<WriteId> id = shard_->write(leader, bytes);
    EXPECT_TRUE(id.has_value());
    return id.value_or(0);
  }
  WriteId commit(size_t leader, size_t bytes = 20) {
    const WriteId id = write(leader, bytes);
    EXPECT_TRUE(shard_->run_until([&] { return shard_->is_acknowledged(id); }));
    return id;
  }
  void commit_many(size_t leader, int writes) {
    for (int i = 0; i < writes; ++i) commit(leader, 500);
  }
  void level() {
    ASSERT_TRUE(shard_->run_until([&] { return shard_->is_level(); }));
    shard_->check_end();
  }
  void rejoin(size_t index, size_t leader) {
    shard_->start(index);
    shard_->follow(index, leader);
  }
  // Empty members begin with a snapshot. These are the later ones.
  uint64_t installs() const { return shard_->installs() - first_installs_; }

 private:
  std::unique_ptr<SimShard> shard_;
  uint64_t first_installs_ = 0;
};

TEST_F(ShippingScene, OneClientCostsOneMessageEachWayForAWrite) {
  constexpr uint64_t kWrites = 100;
  ShardSetting setting{.buffer_bytes = uint64_t{1} << 20};
  SimShard& shard = begin(setting);
  const uint64_t appends = shard[1].process->received<Append>();
  const uint64_t acks = shard[0].process->received<AppendAck>();
  for (uint64_t i = 0; i < kWrites; ++i) commit(0);
  level();
  // The last commit point goes alone.
  EXPECT_EQ(shard[1].process->received<Append>() - appends, kWrites + 1);
  EXPECT_EQ(shard[0].process->received<AppendAck>() - acks, 2 * kWrites);
}

TEST_F(ShippingScene, AnIdleReplicaSoonShowsTheLastWrite) {
  SimShard& shard = begin();
  const WriteId id = commit(0);
  EXPECT_FALSE(shard.shows(1, id)) << "the acknowledgement comes before the replay";
  EXPECT_TRUE(shard.run_until([&] { return shard.shows(1, id); }, 10));
}

TEST_F(ShippingScene, AReadWaitsForTheReplayOfWhatItsReplicaHasAcknowledged) {
  ShardSetting setting;
  setting.options.replay_delay_ms = 10'000;
  setting.options.replay_bytes = 1;
  SimShard& shard = begin(setting);
  setting.options.replay_bytes = uint64_t{1} << 20;
  shard[1].process->drive([&](Driver& driver) { driver.set_options(setting.options); });
  const WriteId id = commit(0);
  shard.run(50);
  ASSERT_FALSE(shard.shows(1, id));
  EXPECT_EQ(shard[1].driver().readability(), Readability::kBehind);
  std::optional<Readability> outcome;
  shard[1].process->drive([&](Driver& driver) {
    driver.await_read([&](Readability read) {
      outcome = read;
      EXPECT_TRUE(shard.shows(1, id));
    });
  });
  shard.run(2);
  EXPECT_EQ(outcome, Readability::kCurrent);
}

TEST_F(ShippingScene, AReadDoesNotWaitForAPrimaryThatIsGone) {
  SimShard& shard = begin();
  const WriteId id = commit(0);
  shard.kill(0);
  shard.run(20);
  std::optional<Readability> outcome;
  shard[1].process->drive(
      [&](Driver& driver) { driver.await_read([&](Readability read) { outcome = read; }); });
  EXPECT_EQ(outcome, Readability::kBehind);
  EXPECT_FALSE(shard.shows(1, id));
}

TEST_F(ShippingScene, ACommitThatIsLongerThanTheWindowGetsThrough) {
  SimShard& shard = begin();
  const WriteId id = commit(0, 20 * ShardSetting().options.window_bytes);
  level();
  EXPECT_TRUE(shard.shows(2, id));
}

TEST_F(ShippingScene, AReplicaWhoseSyncHangsGetsOneWindowAndCountsForNothing) {
  SimShard& shard = begin();
  shard[1].pace.holds_syncs = shard[2].pace.holds_syncs = true;
  const uint64_t before = shard[1].driver().board().status(0).input_bytes;
  const WriteId id = write(0);
  for (int i = 0; i < 40; ++i) write(0, 500);
  shard.run(200);
  EXPECT_FALSE(shard.is_acknowledged(id));
  EXPECT_LT(shard[1].driver().board().status(0).input_bytes - before,
            ShardSetting().options.window_bytes * 5 / 4);
  shard[1].pace.holds_syncs = false;
  EXPECT_TRUE(shard.run_until([&] { return shard.is_acknowledged(id); }));
}

TEST_F(ShippingScene, TheLeadersOwnCopyCountsOnlyOnceItIsSynced) {
  SimShard& shard = begin();
  shard.run(100);
  shard.kill(2);
  shard[0].pace.holds_syncs = true;
  const WriteId id = write(0);
  shard.run(40);
  EXPECT_EQ(shard[1].state().synced, shard[0].state().end)
      << "the replica's disk doesn't wait for it";
  EXPECT_FALSE(shard.is_acknowledged(id));
  shard[0].pace.holds_syncs = false;
  EXPECT_TRUE(shard.run_until([&] { return shard.is_acknowledged(id); }));
}

TEST_F(ShippingScene, NothingCommitsBeforeTheFirstCommitOfTheLineage) {
  SimShard& shard = begin();
  shard.kill(1);
  shard.kill(2);
  for (int i = 0; i < 40; ++i) write(0, 500);
  shard.run(10);
  const uint64_t committed = shard[0].state().committed;
  const uint64_t inherited = shard[0].state().end;
  shard.start(1);
  ASSERT_TRUE(shard.elect(0));
  shard.follow(1, 0);
  bool was_partly_there = false;
  ASSERT_TRUE(shard.run_until([&] {
    const uint64_t synced = shard[1].state().synced;
    if (synced > inherited) return true;
    was_partly_there = was_partly_there || synced > committed;
    EXPECT_EQ(shard[0].state().committed, committed);
    return false;
  }));
  EXPECT_TRUE(was_partly_there);
  EXPECT_TRUE(shard.run_until([&] { return shard[0].state().committed > inherited; }));
}

TEST_F(ShippingScene, AnAcknowledgementUnderALaterPromiseDoesNotCount) {
  SimShard& shard = begin();
  shard.cut(0, 2);
  ASSERT_TRUE(shard.elect(2));  // member 1 has promised, and goes on to follow member 0
  const WriteId id = write(0);
  shard.run(50);
  EXPECT_EQ(shard[1].state().synced, shard[0].state().end);
  EXPECT_FALSE(shard.is_acknowledged(id));
}

TEST_F(ShippingScene, ALongUncommittedTailKeepsNobodyFromBeingElected) {
  SimShard& shard = begin();
  const WriteId acknowledged = commit(0);
  level();
  shard.isolate(0);
  WriteId lost = 0;
  for (int i = 0; i < 100; ++i) lost = write(0, 1000);  // a dozen write buffers
  shard.run(10);
  for (size_t index = 0; index < 3; ++index) shard.kill(index);
  shard.heal();
  for (size_t index = 0; index < 3; ++index) shard.start(index);

  // The others have begun to take the tail when the primary is lost for good.
  ASSERT_TRUE(shard.elect(0));
  shard.follow(1, 0);
  shard.follow(2, 0);
  const uint64_t before = shard[1].state().end;
  ASSERT_TRUE(shard.run_until([&] { return shard[1].state().synced > before + 30'000; }));
  shard.kill(0);
  shard.run(20);
  const size_t successor = shard[1].state().end >= shard[2].state().end ? 1 : 2;
  ASSERT_TRUE(shard.lead_all(successor));
  commit(successor);
  EXPECT_TRUE(shard.shows(successor, acknowledged));
  EXPECT_FALSE(shard.shows(successor, lost));

  rejoin(0, successor);
  level();
  EXPECT_EQ(installs(), 0U) << "a tail of any size is truncated";
}

TEST_F(ShippingScene, AFormerPrimaryHoldsItsReadsUntilItsTailIsGone) {
  SimShard& shard = begin();
  shard.isolate(0);
  const WriteId lost = write(0);
  ASSERT_TRUE(shard.lead_all(1));
  shard.follow(0, 1);
  shard.run(20);
  EXPECT_TRUE(shard.shows(0, lost));
  EXPECT_EQ(shard[0].driver().readability(), Readability::kUncommitted);
  shard.heal();
  level();
  EXPECT_FALSE(shard.shows(0, lost));
  EXPECT_EQ(shard[0].driver().readability(), Readability::kCurrent);
}

TEST_F(ShippingScene, AReturningReplicaCountsAsSoonAsItHasSynced) {
  SimShard& shard = begin();
  shard.kill(2);
  commit_many(0, 400);
  shard.run(20);
  shard.kill(0);
  // The survivor has restarted too, so the log comes from its disk.
  shard.kill(1);
  shard.start(1);
  shard.start(2);
  shard[2].pace.max_job_ms = 2;
  ASSERT_TRUE(shard.elect(1));
  shard.follow(2, 1);
  ASSERT_TRUE(shard.run_until([&] { return shard[1].is_leading(); }));
  const WriteId id = write(1);
  ASSERT_TRUE(shard.run_until([&] { return shard.is_acknowledged(id); }));
  EXPECT_EQ(installs(), 0U);
  EXPECT_GT(shard[2].state().synced - shard[2].state().applied, 50'000U)
      << "it has much to replay yet";
  rejoin(0, 1);
  level();
}

TEST_F(ShippingScene, TheLogIsHeldForAConnectedReplica) {
  SimShard& shard = begin({.backlog_bytes = 0});
  shard[2].pace.holds_syncs = true;
  commit_many(0, 100);
  EXPECT_GT(shard[0].state().written_back, shard[2].state().end);
  shard[2].pace.holds_syncs = false;
  level();
  EXPECT_EQ(installs(), 0U);
}

TEST_F(ShippingScene, BeyondTheBacklogAReplicaInstallsASnapshotAndVotesWithItsOldPosition) {
  SimShard& shard = begin({.backlog_bytes = 0});
  const uint64_t old_end = shard[2].state().end;
  shard.kill(2);
  commit_many(0, 100);
  rejoin(2, 0);
  ASSERT_TRUE(shard.run_until([&] { return shard[2].state().is_installing; }));
  shard.lose_power(2);
  shard.kill(0);
  shard.start(2);
  EXPECT_EQ(shard[2].driver().own().offset, old_end);
  EXPECT_TRUE(shard[2].driver().own().owes);
  EXPECT_EQ(shard[2].driver().readability(), Readability::kUncommitted);

  // The new leader can't commit without that replica, so its snapshot can't wait for the commit.
  ASSERT_TRUE(shard.lead_all(1));
  commit(1);
  rejoin(0, 1);
  level();
}

TEST_F(ShippingScene, AnUncommittedSnapshotDoesNotCountAsCommittedAfterARestart) {
  SimShard& shard = begin();
  shard.kill(1);
  shard[2].process->drive([](Driver& driver) { driver.distrust_store(); });
  const WriteId id = write(0);
  ASSERT_TRUE(shard.run_until([&] { return shard[2].state().is_installing; }));
  ASSERT_TRUE(shard.run_until([&] { return !shard[2].state().is_installing; }));
  shard.lose_power(2);
  shard.start(2);
  ASSERT_TRUE(shard.shows(2, id));
  EXPECT_EQ(shard[2].state().committed, shard[0].state().committed);
  EXPECT_EQ(shard[2].driver().readability(), Readability::kUncommitted);
  rejoin(1, 0);
  rejoin(2, 0);
  level();
  EXPECT_EQ(shard[2].driver().readability(), Readability::kCurrent);
}

TEST_F(ShippingScene, AStoreWithAPartOfASnapshotLeadsOnlyInAReset) {
  SimShard& shard = begin();
  shard.kill(2);
  shard.start(2);
  ASSERT_TRUE(shard[2].log().begin_install().ok());
  shard[2].process->drive([&](Driver& driver) { driver.lead({shard[2].id, 9}, 0); });
  shard.run(100);
  EXPECT_FALSE(shard[2].is_leading());
  EXPECT_GT(shard.notes_with("only a part of a copy"), 0U);
  shard[2].process->drive([&](Driver& driver) {
    driver.lead({shard[2].id, 9, /*is_reset=*/true}, 0);
  });
  EXPECT_TRUE(shard.run_until([&] { return shard[2].is_leading(); }));
}

TEST_F(ShippingScene, AReplicaNeverTruncatesOnTheWordOfAStalePrimary) {
  SimShard& shard = begin();
  shard.isolate(0);
  write(0);
  ASSERT_TRUE(shard.lead_all(1));
  const WriteId id = commit(1);
  const LogPosition before = shard[2].log().position();
  shard.heal();
  shard.cut(0, 1);
  shard.follow(2, 0);
  shard.run(300);
  EXPECT_GT(shard.notes_with("knows a later term"), 0U);
  EXPECT_EQ(shard[2].log().position(), before);
  shard.kill(1);
  ASSERT_TRUE(shard.lead_all(2));
  EXPECT_TRUE(shard.shows(2, id));
}

TEST_F(ShippingScene, ATailIsSetAsideBeforeItIsTruncated) {
  SimShard& shard = begin({.replies_early = true});
  const WriteId kept = commit(0);
  shard.isolate(0);
  const WriteId early = write(0);
  shard.run(10);
  shard.kill(0);
  ASSERT_TRUE(shard.lead_all(1));
  shard.heal();
  shard.set_has_room_aside(false);
  const uint64_t end = shard[0].synced_at_end.offset;
  rejoin(0, 1);
  shard.run(300);
  EXPECT_EQ(shard[0].state().end, end);
  EXPECT_EQ(shard[0].driver().board().status(0).primary.refusal, "there is no room");
  shard.set_has_room_aside(true);
  level();
  EXPECT_TRUE(shard.set_aside().contains(SimShard::key_of(early)));
  EXPECT_FALSE(shard.set_aside().contains(SimShard::key_of(kept)));
}

TEST_F(ShippingScene, ADamagedCommitChangesNothingAndLeadsToASnapshot) {
  SimShard& shard = begin();
  const uint64_t end = shard[1].state().end;
  shard[1].process->damage_next_append();
  commit(0);
  EXPECT_EQ(shard[1].state().end, end);
  level();
  EXPECT_EQ(installs(), 1U);
}

TEST_F(ShippingScene, AReplicaWithAFullDiskAcknowledgesNothingAndGoesOnLater) {
  SimShard& shard = begin();
  shard.kill(2);
  shard[1].disk->log().set_full(true);
  const WriteId id = write(0);
  shard.run(200);
  EXPECT_FALSE(shard.is_acknowledged(id));
  shard[1].disk->log().set_full(false);
  EXPECT_TRUE(shard.run_until([&] { return shard.is_acknowledged(id); }));
  EXPECT_EQ(installs(), 0U);
}

TEST_F(ShippingScene, TheLastCommitPointOutlastsAPowerCut) {
  SimShard& shard = begin();
  commit(0);
  shard.run(100);
  const uint64_t end = shard[0].state().end;
  for (size_t index = 0; index < 3; ++index) {
    shard.lose_power(index, /*keeps_unsynced=*/false);
    shard.start(index);
    EXPECT_EQ(shard[index].state().committed, end) << index;
  }
}

TEST_F(ShippingScene, WaitCountsTheReplicasThatHaveSynced) {
  SimShard& shard = begin();
  shard[2].pace.holds_syncs = true;
  write(0);
  std::vector<std::pair<bool, uint64_t>> outcomes;
  const auto note = [&](bool met, uint64_t replicas) { outcomes.emplace_back(met, replicas); };
  shard[0].process->drive([&](Driver& driver) {
    const uint64_t end = shard[0].state().end;
    driver.wait(end, 1, kNever, note);
    driver.wait(end, 2, shard.network().now() + 20, note);
    driver.wait(end, 2, kNever, note);
  });
  shard.run(50);
  EXPECT_EQ(shard[0].driver().primary()->lacking(shard[0].state().end), std::vector{shard[2].id});
  shard[0].process->drive([](Driver& driver) { driver.stop(); });
  EXPECT_EQ(outcomes, (std::vector<std::pair<bool, uint64_t>>{{true, 1}, {false, 1}, {false, 1}}));
}

TEST_F(ShippingScene, AWriteOutlastsItsTimeoutWhileAReplicaMakesProgress) {
  SimShard& shard = begin();
  for (const size_t index : {1, 2})
    shard.network().set_link(shard[0].host, shard[index].host, 40, 0);
  const TimeMs began = shard.network().now();
  commit(0, 20 * ShardSetting().options.window_bytes);
  EXPECT_GT(shard.network().now() - began, ShardSetting().options.timeout_ms);
}

TEST_F(ShippingScene, AManualFailoverWaitsForTheWritesUnderWay) {
  SimShard& shard = begin();
  // Nobody waits for this round. While it is under way, the wait of the write is only posted.
  commit(0);
  ASSERT_TRUE(shard[0].log().begin_segment().ok());
  shard[0].process->drive([](Driver& driver) { driver.tick(); });
  const WriteId id = write(0);
  std::optional<LogPoint> stopped;
  shard[0].process->drive([&](Driver& driver) {
    driver.await_last_writes(kNever, [&](const LogPoint& point) {
      stopped = point;
      EXPECT_TRUE(shard.is_acknowledged(id));
    });
  });
  ASSERT_TRUE(shard.run_until([&] { return stopped.has_value(); }));
  EXPECT_EQ(stopped->offset, shard[0].state().end);
  EXPECT_TRUE(shard[1].log().position().contains(*stopped));
  ASSERT_TRUE(shard.lead_all(1));
  level();
  EXPECT_EQ(shard.notes_with("truncates"), 0U);
}

TEST_F(ShippingScene, ChecksPassWhileWritesGoOn) {
  ShardSetting setting;
  setting.options.check_interval_ms = 40;
  SimShard& shard = begin(setting);
  for (int ms = 0; ms < 300; ++ms) {
    write(0);
    shard.run(1);
  }
  const ReplicationStatus status = shard[0].driver().board().status(shard.network().now());
  for (const ReplicationStatus::Replica& replica : status.replicas)
    EXPECT_LE(replica.equal_ms, 120U) << "a check may have to wait for the other replica's";
  level();
  EXPECT_EQ(installs(), 0U);
}

TEST_F(ShippingScene, AReplicaWhoseStoreIsDistrustedInstallsASnapshot) {
  SimShard& shard = begin();
  shard[1].process->drive([](Driver& driver) { driver.distrust_store(); });
  commit(0);
  level();
  EXPECT_EQ(installs(), 1U);
}

TEST_F(ShippingScene, TheStatusFollowsTheLinks) {
  SimShard& shard = begin();
  const auto status_of = [&](size_t index) {
    return shard[index].driver().board().status(shard.network().now());
  };
  ASSERT_EQ(status_of(0).replicas.size(), 2U);
  EXPECT_TRUE(status_of(0).replicas[0].caught_up);
  EXPECT_EQ(status_of(0).replicas[0].offset, shard[0].state().end);
  EXPECT_EQ(status_of(0).committed, shard[0].state().end);
  EXPECT_EQ(status_of(0).full_syncs, 2U);
  EXPECT_EQ(status_of(1).primary.state, ReplicationStatus::Link::State::kConnected);

  shard.isolate(2);
  shard.run(300);
  EXPECT_EQ(shard[0].driver().board().good_replicas(shard.network().now(), 150), 1U);
  shard.run(400);
  EXPECT_EQ(status_of(0).replicas.size(), 1U);
  EXPECT_NE(status_of(2).primary.state, ReplicationStatus::Link::State::kConnected);
  shard.heal();
  level();
  shard.run(10);
  EXPECT_EQ(status_of(0).partial_syncs, 1U);
}

}  // namespace
}  // namespace syntropy::shipping
