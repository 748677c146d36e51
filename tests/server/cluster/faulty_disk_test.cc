// A set whose disks lose synced writes, hang, or are slow.
#include "server/cluster/replication/term_lineage.h"
#include "tests/server/cluster/quorum_scene.h"

namespace syntropy::testing {
namespace {

// Gives a node relay links, and no clients.
struct IdleFrontend final : SimNode::Frontend {
  RelayLinks::Events relay_events() override {
    return {.received = [](auto&&...) {}, .closed = [](auto) {}, .watch = [](auto&&...) {}};
  }
  void begin_life() override {}
  void begin_stop() override {}
  void end_life() override {}
};

class FaultyDisk : public QuorumScene {
 protected:
  // Node 0 becomes the primary, and node 1 is its first choice.
  void form_set(SimNode::Frontend* frontend = nullptr, uint8_t members = 3) {
    settings_.places[0].priority = 1;
    settings_.places[1].priority = 2;
    settings_.declare({"shop", 1, members - 1U}, members);
    for (size_t i = 0; i < members; ++i) {
      nodes_.push_back(std::make_unique<SimNode>(i, network_, settings_, i + 1, watch_));
      node(i).set_frontend(frontend);
      node(i).disk().kill();
      node(i).disk().options().buffer_bytes = 1 << 20;  // so that the log keeps the last commits
      node(i).start();
    }
    run(15'000);
    ASSERT_TRUE(at_rest() && all_are_members() && admits(node(0)));
  }
  void acknowledge_keys() {
    for (const std::string& key : keys_) ASSERT_EQ(set_nx(node(0), key), Reply::kAbsent);
  }
  // Of a node that is down: its log is damaged from the commit of the key on.
  size_t place_of(size_t index, const std::string& key) {
    const size_t at = last_segment(index).rfind(row_key_of(key));
    EXPECT_NE(at, std::string::npos);
    return at;
  }
  std::string& last_segment(size_t index) {
    MemorySegments& log = node(index).disk().log();
    return log.bytes(log.list()->back());
  }
  // Node 2 lacks the keys, and all nodes are down.
  void acknowledge_without_node_2() {
    form_set();
    node(2).kill();
    acknowledge_keys();
    node(0).kill();
    node(1).kill();
  }
  void expect_no_primary_until_node_0_returns() {
    node(1).start();
    node(2).start();
    EXPECT_FALSE(run_until([&] { return admits(node(1)) || admits(node(2)); }, kFailoverMs));
    node(0).start();
    expect_keys(keys_.size());
  }
  void expect_keys(size_t count) {
    ASSERT_TRUE(
        run_until([&] { return primary() && at_rest() && all_are_members(); }, kFailoverMs));
    for (size_t i = 0; i < count; ++i) EXPECT_EQ(get(*primary(), keys_[i]), Reply::kPresent) << i;
  }
  SimNode* primary() {
    const auto found = std::ranges::find_if(nodes_, [&](const auto& one) { return admits(*one); });
    return found == nodes_.end() ? nullptr : found->get();
  }
  // Writes at whichever node admits it, one after the other. Returns how many were acknowledged.
  size_t write_for(TimeMs span_ms) {
    size_t acknowledged = 0;
    for (const TimeMs end = network_.now() + span_ms; network_.now() < end; run(10)) {
      SimNode* const at = primary();
      acknowledged += at && set_nx(*at, "w" + std::to_string(++writes_)) == Reply::kAbsent;
    }
    return acknowledged;
  }
  // `holder` and `restored` acknowledge the keys. Then `restored` gets its disk of before.
  void roll_back(size_t holder, size_t restored) {
    form_set();
    std::unique_ptr<MemoryDisk> copy = node(restored).copy_disk();
    node(2).kill();
    acknowledge_keys();
    run(kCommitStoredMs);
    node(0).kill();
    node(1).kill();
    node(restored).replace_disk(std::move(copy));
    node(restored).start();
    node(2).start();
    ASSERT_TRUE(run_until([&] { return primary() != nullptr; }, kFailoverMs));
    ASSERT_EQ(get(*primary(), keys_.front()), Reply::kAbsent);
    node(holder).start();
    run(kFailoverMs);
  }
  void expect_keys_set_aside() {
    ASSERT_TRUE(at_rest() && all_are_members());
    for (const auto& one : nodes_) {
      const std::vector<SetAsideEntry> entries = one->set_aside();
      ASSERT_EQ(entries.size(), 1U) << one->name();
      EXPECT_EQ(entries.front().rows.size(), keys_.size());
      EXPECT_EQ(one->keyspace().set_aside().rollbacks, 1U);
      EXPECT_FALSE(has_row(*one, keys_.front()));
    }
  }

  const std::vector<std::string> keys_ = keys_in(SlotRanges::all(), 8);
  size_t writes_ = 0;
};

TEST_F(FaultyDisk, ASalvagedMemberDoesNotVote) {
  acknowledge_without_node_2();
  last_segment(1)[place_of(1, keys_[3])] ^= 1;
  node(1).disk().options().on_damage = LogDamagePolicy::kKeepPrefix;
  expect_no_primary_until_node_0_returns();
}

TEST_F(FaultyDisk, AMemberWithABitFlippedInItsLastCommitDoesNotVote) {
  acknowledge_without_node_2();
  last_segment(1).back() ^= 1;
  expect_no_primary_until_node_0_returns();
}

TEST_F(FaultyDisk, AMemberWhoseLogIsCutShortDoesNotVoteAfterAnotherRestartEither) {
  acknowledge_without_node_2();
  last_segment(1).resize(place_of(1, keys_[3]));
  ASSERT_TRUE(node(1).disk().open().ok());
  node(1).disk().lose_power();
  expect_no_primary_until_node_0_returns();
}

TEST_F(FaultyDisk, AMemberWithATornWriteVotes) {
  acknowledge_without_node_2();
  last_segment(1).append("Mtorn");
  node(1).start();
  node(2).start();
  expect_keys(keys_.size());
}

TEST_F(FaultyDisk, OfTwoDamagedLogsTheLongerOneWinsAgainstAStaleOne) {
  acknowledge_without_node_2();
  last_segment(0).resize(place_of(0, keys_[3]));
  last_segment(1).resize(place_of(1, keys_[6]));
  for (const auto& one : nodes_) one->start();
  expect_keys(6);
}

TEST_F(FaultyDisk, AFormerPrimarySetsAsideWhatAnOldCopyHasRolledBack) {
  roll_back(/*holder=*/0, /*restored=*/1);
  expect_keys_set_aside();
}

TEST_F(FaultyDisk, AReplicaSetsAsideWhatAnOldCopyHasRolledBack) {
  roll_back(/*holder=*/1, /*restored=*/0);
  expect_keys_set_aside();
}

TEST_F(FaultyDisk, ASalvagedMemberSetsAsideTheLastCopyOfAWrite) {
  form_set();
  node(2).kill();
  ASSERT_EQ(set_nx(node(0), key_), Reply::kAbsent);
  run(kCommitStoredMs);
  node(0).kill();
  node(1).kill();
  node(0).empty_disk();
  node(1).lose_rows(1001, 2000, nullptr, /*own_too=*/false);
  for (const auto& one : nodes_) one->start();
  expect_keys(0);
  ASSERT_EQ(primary()->set_aside().size(), 1U);
  EXPECT_EQ(primary()->set_aside().front().rows.at(0).first, row_key_of(key_));
}

TEST_F(FaultyDisk, AMemberWhoseSalvageBringsOlderRecordsSetsAsideItsNewerRows) {
  form_set();
  ASSERT_EQ(set_nx(node(0), other_key_), Reply::kAbsent);
  run(kCommitStoredMs);
  const std::unique_ptr<MemoryDisk> older = node(1).copy_disk();
  node(2).kill();
  ASSERT_EQ(set_nx(node(0), key_), Reply::kAbsent);
  node(0).kill();
  node(1).kill();
  node(0).empty_disk();
  ASSERT_TRUE(older->open().ok());
  node(1).lose_rows(1001, 2000, older.get(), /*own_too=*/true);
  for (const auto& one : nodes_) one->start();
  expect_keys(0);
  ASSERT_EQ(primary()->set_aside().size(), 1U);
  EXPECT_EQ(primary()->set_aside().front().rows.at(0).first, row_key_of(key_));
}

TEST_F(FaultyDisk, ASalvagedMemberSetsNothingAsideThatItsPrimaryHasOverwritten) {
  form_set();
  ASSERT_EQ(set_nx(node(0), other_key_), Reply::kAbsent);
  run(kCommitStoredMs);
  const std::unique_ptr<MemoryDisk> older = node(1).copy_disk();
  ASSERT_EQ(set_nx(node(0), key_), Reply::kAbsent);
  run(100);
  node(1).kill();
  ASSERT_TRUE(put(node(0), key_).ok());
  ASSERT_TRUE(older->open().ok());
  node(1).lose_rows(1001, 2000, older.get(), /*own_too=*/true);
  node(1).start();
  expect_keys(0);
  EXPECT_TRUE(primary()->set_aside().empty());
}

TEST_F(FaultyDisk, APrimaryKeepsItsTermWhileTwoSalvagedMembersCopy) {
  form_set();
  acknowledge_keys();
  const Term term = node(0).membership().group().state().promised;
  for (const size_t index : {1U, 2U}) {
    node(index).kill();
    node(index).lose_rows(0, kSlotCount - 1, nullptr, /*own_too=*/false);
    network_.set_link(node(0).host(), node(index).host(), settings_.node_timeout / 6, 0);
    node(index).start();
  }
  expect_keys(keys_.size());
  EXPECT_EQ(node(0).membership().group().state().promised, term);
}

TEST(LostData, WaitsForNoReplicaOfAnEarlierTerm) {
  SeededRandom random(1);
  const auto of_term = [&](Term term) {
    return make_lineage(LineageId::random(random), term, /*is_reset=*/false);
  };
  const auto goes_on = [&](Term term_of_replica) {
    LostData lost(1, 0);
    lost.begin(0, 1000, 0);
    const ReplicaView replica{NodeId::random(random), of_term(term_of_replica), 1, true};
    return lost.should_end(false, {replica}, {.lineage = of_term(5), .term = 5}, 2000, 1000);
  };
  EXPECT_TRUE(goes_on(4));
  EXPECT_FALSE(goes_on(6));
}

TEST_F(FaultyDisk, AWriteThatWasNeverCommittedIsNotSetAside) {
  form_set();
  acknowledge_keys();
  run(100);
  cut_off(0);
  ASSERT_EQ(set_nx(node(0), "lost"), Reply::kFailed);
  ASSERT_NE(await_heir(1, 2), nullptr);
  heal(0);
  run(kFailoverMs);
  EXPECT_FALSE(has_row(node(0), "lost"));
  EXPECT_TRUE(node(0).set_aside().empty());
}

TEST_F(FaultyDisk, APrimaryWhoseSyncHangsIsReplaced) {
  form_set();
  node(0).hang_disk(DiskHang::kSyncs);
  write_for(2 * settings_.node_timeout);
  EXPECT_GT(write_for(100), 0U);
  EXPECT_NE(primary(), &node(0));
}

TEST_F(FaultyDisk, APrimaryIsReplacedIfItsMajorityNeedsAMemberWhoseSyncHangs) {
  form_set(nullptr, 5);
  cut(0, 3);
  cut(0, 4);
  run(2 * settings_.node_timeout);
  ASSERT_TRUE(admits(node(0)));
  node(2).hang_disk(DiskHang::kSyncs);
  ASSERT_TRUE(put(node(0), "waits").ok());
  ASSERT_TRUE(run_until([&] { return admits(node(1)); }, 5 * settings_.node_timeout));
  EXPECT_GT(write_for(100), 0U);
}

TEST_F(FaultyDisk, ThePrimaryStaysIfTheSyncsOfAllReplicasHang) {
  form_set();
  for (const size_t index : {1, 2}) node(index).hang_disk(DiskHang::kSyncs);
  ASSERT_TRUE(put(node(0), "waits").ok());
  const auto steps_aside = [&] { return node(0).membership().is_unfit(); };
  EXPECT_FALSE(run_until(steps_aside, 10 * settings_.node_timeout));
}

TEST_F(FaultyDisk, NoMemberPassesClientsToAHungPrimaryThatHasNoSuccessor) {
  static IdleFrontend frontend;  // outlives the nodes
  settings_.places[2].is_witness = true;
  form_set(&frontend);
  const auto relays = [&] { return node(2).cluster().gate().routing()->relay_link != 0; };
  node(1).kill();
  run(2 * settings_.node_timeout);
  ASSERT_TRUE(relays());
  node(0).hang_disk(DiskHang::kSyncs);
  write_for(3 * settings_.node_timeout);
  EXPECT_FALSE(relays());
  node(0).hang_disk(DiskHang::kNone);
  EXPECT_TRUE(run_until([&] { return relays() && admits(node(0)); }, kFailoverMs));
}

TEST_F(FaultyDisk, ReadsDoNotWaitForGoodAtAPrimaryThatCannotStoreItsState) {
  form_set();
  node(0).disk().log().set_full(true);
  node(2).kill();
  forget(0, 2);
  run(SimNode::kWriteAcksTimeoutMs + 100);
  const Quorum quorum = node(0).cluster().gate().routing()->quorum;
  EXPECT_EQ(quorum.state_for(WriteAcks::kOne, /*writes=*/false, /*has_lease=*/false),
            Quorum::State::kMissing);
}

TEST_F(FaultyDisk, AFailoverToAReplicaWhoseSyncHangsEndsInTime) {
  form_set();
  node(1).hang_disk(DiskHang::kSyncs);
  ASSERT_TRUE(node(1).membership().fail_over(FailoverMode::kDefault, node(1).now()).ok());
  node(1).cluster().obey_membership();
  write_for(7 * settings_.node_timeout / 2);
  EXPECT_GT(write_for(100), 0U);
}

TEST_F(FaultyDisk, AReplicaRefusesAFailoverWhileItsSyncHangs) {
  form_set();
  node(1).hang_disk(DiskHang::kSyncs);
  write_for(3 * settings_.node_timeout / 2);
  const Status begun = node(1).membership().fail_over(FailoverMode::kDefault, node(1).now());
  node(1).cluster().obey_membership();
  EXPECT_TRUE(begun.is(StatusCode::kIoError));
  run(100);
  EXPECT_GT(write_for(100), 0U);
}

TEST_F(FaultyDisk, AReplicaRefusesAFailoverWhileItsDiskIsSlow) {
  form_set();
  const auto fail_over = [&] {
    Status begun = Status::incomplete("the loop has not run");
    // On the loop, because only there does a simulated sync take time and count as a measurement.
    node(1).cluster().post([&] {
      begun = node(1).membership().fail_over(FailoverMode::kDefault, node(1).now());
      node(1).cluster().obey_membership();
    });
    run(2 * settings_.node_timeout);
    return begun;
  };
  node(1).set_sync_delay(3 * settings_.node_timeout / 4);
  write_for(settings_.node_timeout);
  run(2 * settings_.node_timeout);
  EXPECT_TRUE(fail_over().is(StatusCode::kIoError));
  EXPECT_TRUE(admits(node(0)));
  node(1).set_sync_delay(0);
  EXPECT_TRUE(fail_over().ok() || fail_over().ok()) << "a refusal measures the disk anew";
  EXPECT_TRUE(admits(node(1)));
}

TEST_F(FaultyDisk, ASlowPrimaryHandsOverToQuickReplicas) {
  form_set();
  node(0).set_sync_delay(settings_.node_timeout / 2);
  write_for(3 * settings_.node_timeout);
  EXPECT_GT(write_for(1000), 10U);
  EXPECT_NE(primary(), &node(0));
}

TEST_F(FaultyDisk, ASlowPrimaryHandsOverThoughOnlyOneReplicaReachesIt) {
  form_set();
  cut(0, 2);
  node(0).set_sync_delay(settings_.node_timeout / 2);
  write_for(4 * settings_.node_timeout);
  EXPECT_GT(write_for(1000), 10U);
  EXPECT_NE(primary(), &node(0));
}

TEST_F(FaultyDisk, ASlowPrimaryHandsOverThoughItHasJustSteppedAsideForAnotherCause) {
  form_set();
  node(0).hang_disk(DiskHang::kSyncs);
  write_for(3 * settings_.node_timeout);
  node(0).hang_disk(DiskHang::kNone);
  run(3 * settings_.node_timeout);
  ASSERT_TRUE(primary()->cluster().hand_over({.to = node(0).id()}).ok());
  ASSERT_TRUE(run_until([&] { return admits(node(0)); }, kFailoverMs));
  node(0).set_sync_delay(DiskWatch::kSlowMs + 50);
  write_for(4 * settings_.node_timeout);
  EXPECT_GT(write_for(1000), 10U);
}

TEST_F(FaultyDisk, APrimaryAtItsReserveHandsOver) {
  form_set();
  acknowledge_keys();
  node(0).set_at_reserve(true);
  run(2 * settings_.node_timeout);
  EXPECT_EQ(primary(), &node(1));
  EXPECT_GT(write_for(1000), 10U);
  expect_keys(keys_.size());
}

TEST_F(FaultyDisk, APrimaryAtItsReserveHandsOverBesideAWitness) {
  settings_.places[2].is_witness = true;
  form_set();
  for (const size_t full : {0, 2}) node(full).set_at_reserve(true);
  run(2 * settings_.node_timeout);
  EXPECT_GT(write_for(1000), 10U);
}

TEST_F(FaultyDisk, APrimaryAtItsReservePassesOverAReplicaThatIsThereToo) {
  form_set(nullptr, 5);
  for (const size_t full : {0, 1}) node(full).set_at_reserve(true);
  run(2 * settings_.node_timeout);
  EXPECT_GT(write_for(1000), 10U);
}

TEST_F(FaultyDisk, APrimaryAtItsReserveStaysUntilAMajorityHasRoom) {
  form_set();
  const Term term = node(0).membership().group().state().promised;
  for (const size_t full : {0, 1}) node(full).set_at_reserve(true);
  run(kFailoverMs);
  EXPECT_EQ(node(0).membership().group().state().promised, term);
  node(1).set_at_reserve(false);
  run(settings_.node_timeout);
  EXPECT_GT(write_for(1000), 10U);
}

TEST_F(FaultyDisk, ThePrimaryStaysIfAllDisksAreSlow) {
  form_set();
  const Term term = node(0).membership().group().state().promised;
  for (const auto& one : nodes_) one->set_sync_delay(300);
  EXPECT_GT(write_for(kFailoverMs), 10U);
  EXPECT_EQ(node(0).membership().group().state().promised, term);
}

TEST_F(FaultyDisk, PrimaryAndWitnessGoOnWithoutAReplicaWhoseSyncHangs) {
  settings_.places[2].is_witness = true;
  form_set();
  node(1).hang_disk(DiskHang::kSyncs);
  write_for(settings_.node_timeout);
  EXPECT_GT(write_for(1000), 10U);
  EXPECT_EQ(node(0).cluster().good_replicas(kFailoverMs), 0U) << "min-replicas-to-write";
}

TEST_F(FaultyDisk, PrimaryAndWitnessGoOnWhileOnlyTheLinkToTheReplicaIsCut) {
  settings_.places[2].is_witness = true;
  form_set();
  cut(0, 1);
  write_for(settings_.node_timeout);
  EXPECT_GT(write_for(1000), 10U);
  heal(1);
  run(kFailoverMs);
  ASSERT_EQ(set_nx(node(0), key_), Reply::kAbsent);
  EXPECT_TRUE(has_durable(node(1), key_)) << "the replica is in sync again";
}

TEST_F(FaultyDisk, AMemberWithAnEmptyFolderJoinsInThePlaceOfItsOldId) {
  form_set();
  node(2).kill();
  node(2).new_disk();
  node(2).start();
  const ShardConfig& config = node(0).membership().group().state().config;
  ASSERT_TRUE(run_until([&] { return config.contains(node(2).id()); }, kFailoverMs));
  EXPECT_EQ(config.members.size(), 3U);
  node(2).kill();
  write_for(settings_.node_timeout);
  EXPECT_GT(write_for(100), 0U);
}

TEST_F(FaultyDisk, AMemberWithAnEmptyFolderElectsBeforeItsOldIdIsForgotten) {
  form_set();
  node(2).kill();
  node(2).new_disk();
  node(2).start();
  const auto has_joined = [&](size_t at) {
    const ShardConfig& config = node(at).membership().group().state().config;
    return config.contains(node(2).id()) && !config.is_joint();
  };
  ASSERT_TRUE(run_until([&] { return has_joined(1) && has_joined(2); }, kFailoverMs));
  ASSERT_EQ(node(1).membership().members().size(), 4U);
  node(0).kill();
  write_for(3 * settings_.node_timeout);
  EXPECT_GT(write_for(100), 0U);
}

TEST_F(FaultyDisk, APrimaryAndWitnessDoNotWaitForAFormerPrimaryThatStops) {
  settings_.places[2].is_witness = true;
  form_set();
  ASSERT_TRUE(node(0).cluster().hand_over({}).ok());
  ASSERT_TRUE(run_until([&] { return admits(node(1)); }, kFailoverMs));
  write_for(50);
  node(0).kill();
  const TimeMs stopped_at = network_.now();
  ASSERT_EQ(set_nx(node(1), key_), Reply::kAbsent);
  EXPECT_LT(network_.now() - stopped_at, WitnessFeed::kGraceMs / 2);
}

}  // namespace
}  // namespace syntropy::testing
