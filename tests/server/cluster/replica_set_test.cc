// Nodes that form by their seeds, witnesses, and primaries that hand over.
#include <set>

#include "storage/row/local_records.h"
#include "tests/server/cluster/quorum_scene.h"

namespace syntropy::testing {
namespace {

class SeededNodes : public QuorumScene {
 protected:
  void declare(const DeclaredShape& shape, size_t count) {
    settings_.declare(shape, count);
    for (size_t i = 0; i < count; ++i) {
      nodes_.push_back(std::make_unique<SimNode>(i, network_, settings_, i + 1, watch_));
    }
  }
  void start_all() {
    for (const auto& one : nodes_) {
      if (!one->up()) one->start();
    }
    run(15'000);
    ASSERT_TRUE(all_have_met() && at_rest() && all_are_members());
  }
  // Node 0 becomes the primary.
  void form_set() {
    settings_.places[0].priority = 1;
    declare({"shop", 1, 2}, 3);
    start_all();
    ASSERT_TRUE(admits(node(0)));
  }
  void lose_disk(size_t index) {
    node(index).kill();
    node(index).new_disk();
    node(index).start();
  }
  bool owns_slots(size_t index) { return !node(index).membership().epochs().slots.empty(); }
  bool is_forming(size_t index) {
    return std::ranges::contains(node(index).cluster().seed_problems(),
                                 FormationProblem::Kind::kForming, &FormationProblem::kind);
  }
};

TEST_F(SeededNodes, AMemberServesOnlyOnceItHasAppliedTheSettingsThatItMissed) {
  form_set();
  node(0).kill();
  ASSERT_NE(await_heir(1, 2), nullptr);
  node(1).shared_settings().change("option missed", network_.now());
  run(1000);
  node(0).start();
  const auto serves = [&] {
    const std::shared_ptr<const Routing> routing = node(0).cluster().gate().routing();
    return routing->has_copy || node(0).may_serve();
  };
  ASSERT_TRUE(run_until(serves, kFailoverMs));
  SharedSettings& settings = node(0).shared_settings().table();
  EXPECT_NE(settings.snapshot().first.find("option missed"), nullptr);
  EXPECT_TRUE(settings.state().is_applied);
}

TEST_F(SeededNodes, NodesThatLostTheirDisksFoundNoSecondSet) {
  form_set();
  ASSERT_EQ(set_nx(node(0), key_), Reply::kAbsent);
  node(0).kill();
  lose_disk(1);
  lose_disk(2);
  run(20'000);
  EXPECT_FALSE(owns_slots(1) || owns_slots(2));
  node(0).start();
  run(20'000);
  EXPECT_FALSE(owns_slots(1) || owns_slots(2));
  EXPECT_TRUE(has_durable(node(0), key_));
}

TEST_F(SeededNodes, ANodeWithANewDiskTakesThePlaceOfItsFormerSelf) {
  form_set();
  ASSERT_EQ(set_nx(node(0), key_), Reply::kAbsent);
  lose_disk(0);
  start_all();
  EXPECT_TRUE(has_row(node(0), key_));
}

TEST_F(SeededNodes, ANewNodeThatLosesItsDiskBeforeItJoinsIsForgotten) {
  form_set();
  lose_disk(2);
  const NodeId newcomer = node(2).id();
  const auto has_told_its_role = [&] { return bool{node(0).membership().shard_of(newcomer)}; };
  ASSERT_TRUE(run_until(has_told_its_role, 5'000));
  ASSERT_FALSE(node(2).membership().primary());
  lose_disk(2);
  start_all();
  EXPECT_EQ(node(0).membership().members().size(), 3U);
}

TEST_F(SeededNodes, ANewNodeMeetsAgainWhenTheMembersHaveLostTheNewsOfIt) {
  form_set();
  std::unique_ptr<MemoryDisk> copies[] = {node(0).copy_disk(), node(1).copy_disk()};
  lose_disk(2);
  ASSERT_TRUE(run_until([&] { return bool{node(2).membership().slots().owner(0)}; }, 5'000));
  ASSERT_FALSE(node(2).membership().primary());
  for (const size_t index : {0, 1}) {
    node(index).kill();
    node(index).replace_disk(std::move(copies[index]));
  }
  start_all();
}

TEST_F(SeededNodes, TwoNodesWithKeysFormNothing) {
  declare({"shop", 1, 1}, 2);
  cut(0, 1);
  for (const auto& one : nodes_) one->start();
  run(500);
  for (const auto& one : nodes_) ASSERT_TRUE(put(*one, one->name()).ok());
  heal(0);
  run(20'000);
  for (const auto& one : nodes_) {
    EXPECT_FALSE(owns_slots(one->index()));
    ASSERT_EQ(one->cluster().seed_problems().size(), 1U);
    EXPECT_EQ(one->cluster().seed_problems()[0].kind, FormationProblem::Kind::kForeignData);
  }
}

TEST_F(SeededNodes, EachShardSpansAllZones) {
  for (size_t i = 0; i < 9; ++i) settings_.places[i].zone = std::to_string(i / 3);
  declare({"", 3, 2}, 9);
  start_all();
  std::set<std::pair<NodeId, std::string>> pairs;
  std::set<std::string> of_primaries;
  for (const auto& one : nodes_) {
    pairs.emplace(one->membership().shard(), one->place().zone);
    if (owns_slots(one->index())) of_primaries.insert(one->place().zone);
  }
  EXPECT_EQ(pairs.size(), 9U);
  EXPECT_EQ(of_primaries.size(), 3U);
}

TEST_F(SeededNodes, AWriteForZonesWaitsForAnotherZone) {
  for (size_t i = 0; i < 3; ++i) settings_.places[i].zone = i == 2 ? "far" : "near";
  form_set();
  EXPECT_EQ(set_nx(node(0), key_, WriteAcks::kZones), Reply::kAbsent);
  cut_off(2);
  EXPECT_EQ(set_nx(node(0), other_key_, WriteAcks::kZones), Reply::kFailed);
  EXPECT_EQ(set_nx(node(0), "third"), Reply::kAbsent);
}

TEST_F(SeededNodes, OfTwoSalvagedNodesOneLeadsAndTheOtherHasItsRowsSetAside) {
  settings_.places[2].is_witness = true;
  form_set();
  ASSERT_EQ(set_nx(node(0), key_), Reply::kAbsent);
  ASSERT_EQ(set_nx(node(0), other_key_), Reply::kAbsent);
  run(1000);
  node(0).kill();
  node(1).kill();
  node(0).lose_rows(0, 1000, nullptr, false);
  node(1).lose_rows(1001, 2000, nullptr, false);
  start_all();
  SimNode* const leader = await_leader();
  ASSERT_NE(leader, nullptr);
  // Node 0 has the better priority, so it may lead by now with the rows of node 1.
  const bool has_first = has_row(*leader, key_);
  EXPECT_NE(has_first, has_row(*leader, other_key_));
  EXPECT_TRUE(leader->keys_set_aside().contains(has_first ? other_key_ : key_));
}

TEST_F(SeededNodes, ARecoveringNodeBeginsItsLogAfterATakeover) {
  form_set();
  node(1).kill();
  node(2).kill();
  node(1).empty_disk();
  node(1).start();
  run(5000);
  ASSERT_TRUE(node(1).membership().group().state().recovering);
  node(0).kill();
  ASSERT_TRUE(node(1).membership().fail_over(FailoverMode::kTakeover, node(1).now()).ok());
  run(10'000);
  start_all();
  EXPECT_TRUE(admits(node(1)));
}

TEST_F(SeededNodes, APrimaryThatIsCutOffUndoesNoWriteOfANodeThatItHasForgotten) {
  settings_.places[0].priority = 1;
  settings_.places[2].is_witness = true;
  declare({"shop", 1, 2}, 3);
  start_all();
  cut_off(0);
  forget(0, 1);
  ASSERT_EQ(await_heir(1, 2), &node(1));
  ASSERT_TRUE(put(node(1), key_).ok());
  run(20'000);
  ASSERT_TRUE(put(node(0), other_key_).ok() && erase(node(0), other_key_).ok());
  run(20'000);
  heal(0);
  ASSERT_TRUE(node(0).membership().meet(node(1).host(), SimNode::kBusPort, node(0).now()).ok());
  start_all();
  EXPECT_TRUE(has_row(node(0), key_) && has_row(node(1), key_));
}

TEST_F(SeededNodes, APrimaryWithoutItsDiskServesNothingAfterAnotherRestart) {
  form_set();
  for (const auto& one : nodes_) one->kill();
  node(0).empty_disk();
  node(0).start();
  node(1).start();
  ASSERT_TRUE(run_until([&] { return node(0).membership().has_lost_data(); }, kFailoverMs));
  run(settings_.node_timeout);
  node(1).kill();
  node(0).kill();
  node(0).start();
  EXPECT_TRUE(node(0).membership().has_lost_data());
  EXPECT_FALSE(run_until([&] { return admit_at(node(0), key_).has_value(); }, kFailoverMs));
}

TEST_F(SeededNodes, ANodeThatBringsKeysRefusesNothingWhileItsReplicasJoin) {
  declare({"shop", 1, 2}, 3);
  node(0).start();
  run(500);
  ASSERT_TRUE(put(node(0), other_key_).ok());
  node(0).kill();
  for (const auto& one : nodes_) one->start();
  ASSERT_EQ(await_leader(), &node(0));
  ASSERT_EQ(members(0), 1U);
  const auto is_whole = [&] {
    EXPECT_NE(node(0).cluster().gate().routing()->quorum.majority, Quorum::State::kMissing);
    EXPECT_TRUE(node(0).serves(0));
    EXPECT_FALSE(is_forming(0));
    return members(0) == 3;
  };
  ASSERT_TRUE(run_until(is_whole, kFailoverMs));
  EXPECT_TRUE(has_row(node(1), other_key_));
}

TEST_F(SeededNodes, ANewSetIsFormingUntilItsDeclaredMembersCount) {
  settings_.places[0].priority = 1;
  declare({"shop", 1, 2}, 3);
  for (const auto& one : nodes_) one->start();
  ASSERT_TRUE(run_until([&] { return owns_slots(0); }, kFailoverMs));
  EXPECT_TRUE(is_forming(0));
  node(2).stop();
  run(10'000);
  ASSERT_EQ(members(0), 2U);
  EXPECT_TRUE(is_forming(0) && is_forming(1));
  node(2).resume();
  start_all();
  EXPECT_FALSE(is_forming(0) || is_forming(1) || is_forming(2));
}

TEST_F(SeededNodes, ASetOfTwoForms) {
  declare({"shop", 1, 1}, 2);
  start_all();
  EXPECT_FALSE(is_forming(0) || is_forming(1));
  SimNode* const leader = await_leader();
  ASSERT_NE(leader, nullptr);
  EXPECT_EQ(members(leader->index()), 2U);
  EXPECT_EQ(set_nx(*leader, key_), Reply::kAbsent);
}

TEST_F(SeededNodes, ANewClusterOfPairsIsFormingUntilItHasItsWitnesses) {
  declare({"", 2, 1}, 4);
  for (const auto& one : nodes_) one->start();
  const auto has_formed = [&](const auto& one) {
    return (one->membership().primary() || owns_slots(one->index())) && !is_forming(one->index());
  };
  ASSERT_TRUE(run_until([&] { return std::ranges::all_of(nodes_, has_formed); }, kFailoverMs));
  EXPECT_TRUE(all_have_witnesses());
}

// A node that listens after its start publishes no suspicion, so it has none to take back.
TEST_F(SeededNodes, APrimaryThatWasDeafCallsAllMembersAgain) {
  settings_.places[1].priority = settings_.places[2].priority = 0;
  form_set();
  network_.set_link(node(2).host(), node(0).host(), 10, 20);
  const auto hears = [&](size_t other) {
    return node(0).membership().liveness(node(other).id()) == Liveness::kAlive;
  };
  for (TimeMs deaf_ms = 1200; deaf_ms < 1800; deaf_ms += 20) {
    node(0).kill();
    node(1).stop();
    node(2).stop();
    node(0).start();
    run(deaf_ms);
    node(1).resume();
    node(2).resume();
    ASSERT_TRUE(run_until([&] { return hears(1) && hears(2); }, kFailoverMs));
    run(settings_.node_timeout / 4);
    const std::vector<KnownShard::Node>& known = node(0).membership().group().known().nodes;
    ASSERT_TRUE(std::ranges::none_of(known, &KnownShard::Node::silent)) << deaf_ms;
    run(2 * settings_.node_timeout);
  }
}

TEST_F(SeededNodes, AWitnessElectsNoReplicaThatLacksAWrite) {
  settings_.places[2].is_witness = true;
  form_set();
  node(1).kill();
  run(3000);
  ASSERT_EQ(set_nx(node(0), key_), Reply::kAbsent);
  node(0).kill();
  node(2).lose_power();
  node(2).start();
  node(1).start();
  EXPECT_EQ(await_heir(1, 2), nullptr);
  start_all();
  EXPECT_TRUE(has_row(node(1), key_));
  EXPECT_FALSE(has_row(node(2), key_));
}

TEST_F(SeededNodes, AWitnessOfVersionOneKeepsTheMarkThatItsLogHolds) {
  settings_.places[2].is_witness = true;
  form_set();
  node(1).kill();
  run(3000);
  ASSERT_EQ(set_nx(node(0), key_), Reply::kAbsent);
  const LogPosition mark = node(0).log().position();
  const NodeId shard = node(0).membership().shard();
  node(0).kill();
  run(100);
  std::string history;
  encode_history(mark.history, &history);
  const std::string offset = encode_u64(mark.offset);
  const std::string keys[] = {meta_key("replication/history"), meta_key("replication/offset")};
  const TableRecord old_position[] = {{keys[0], history}, {keys[1], offset}};
  ASSERT_TRUE(node(2).log().write_to_tables(old_position).ok() && node(2).engine().flush().ok());
  ASSERT_TRUE(node(2).engine().put_own("cluster/ships-log", std::nullopt).ok());
  const std::string record = "cluster/witness-mark/" + std::string(shard.bytes());
  ASSERT_TRUE(node(2).engine().put_own(record, std::nullopt).ok());
  node(2).kill();
  node(2).start();
  node(1).start();
  EXPECT_EQ(node(2).witnessed(shard).offset, mark.offset);
  EXPECT_EQ(await_heir(1, 2), nullptr);
}

TEST_F(SeededNodes, AWitnessDoesNotOvertakeAReplicaThatIsInSync) {
  settings_.places[2].is_witness = true;
  form_set();
  cut(0, 1);
  ASSERT_TRUE(put(node(0), key_).ok());
  run(200);
  node(0).kill();
  EXPECT_EQ(await_heir(1, 2), &node(1));
}

TEST_F(SeededNodes, APrimaryHandsOverToTheReplicaWithTheBestPriority) {
  settings_.places[2].priority = 2;
  form_set();
  ASSERT_TRUE(node(0).cluster().hand_over({}).ok());
  EXPECT_TRUE(run_until([&] { return admits(node(2)); }, 200));
}

TEST_F(SeededNodes, AFailedHandOverDoesNotKeepAPrimaryThatReachesNoMajority) {
  settings_.places[0].priority = 1;
  declare({"shop", 1, 4}, 5);
  start_all();
  ASSERT_TRUE(admits(node(0)));
  for (const size_t other : {2, 3, 4}) cut(0, other);
  // The hand-over waits for this write, which gets no majority.
  ASSERT_TRUE(put(node(0), key_).ok());
  ClusterNode& primary = node(0).cluster();
  primary.await(
      {WriteAcks::kMajority, primary.gate().routing()->quorum.term, node(0).last_write_end()},
      100'000, [](const Status&) {});
  run(2 * settings_.node_timeout);
  ASSERT_TRUE(primary.hand_over({node(1).id()}).ok());
  const auto has_successor = [&] {
    return std::ranges::any_of(nodes_, [&](const auto& one) { return admits(*one); });
  };
  EXPECT_TRUE(run_until(has_successor, 2 * settings_.node_timeout));
}

// A round trip takes nearly as long as a lease lasts, so the primary has one for a part of each beat.
class SlowLinks : public SeededNodes {
 protected:
  void slow_down(size_t index) {
    const TimeMs lease_ms = settings_.node_timeout / 3 * 7 / 8;
    for (const auto& other : nodes_) {
      network_.set_link(node(index).host(), other->host(), lease_ms * 47 / 100, 0);
      network_.set_link(other->host(), node(index).host(), lease_ms * 47 / 100, 0);
    }
  }
  void expect_moments_of_lease() {
    ASSERT_TRUE(run_until([&] { return !node(0).has_lease(); }, settings_.node_timeout));
    run(settings_.node_timeout / 2);
    ASSERT_TRUE(run_until([&] { return node(0).has_lease(); }, settings_.node_timeout / 2));
  }
};

TEST_F(SlowLinks, APrimaryThatHasItsLeaseOnlyForMomentsStepsAside) {
  form_set();
  slow_down(0);
  expect_moments_of_lease();
  const auto has_heir = [&] { return admits(node(1)) || admits(node(2)); };
  EXPECT_TRUE(run_until(has_heir, 4 * settings_.node_timeout));
}

TEST_F(SlowLinks, APrimaryDoesNotWaitForACopyThatItsLeaseDoesNotNeed) {
  form_set();
  node(2).kill();
  // The values don't compress, so the copy takes many round trips.
  SeededRandom random(1);
  for (const std::string& key : keys_in(SlotRanges::all(), 3000)) {
    std::string value(400, '\0');
    for (char& byte : value) byte = static_cast<char>(random.next());
    const auto write = [&](Tick& tick) { tick.put(0, key, RowKind::kString, value, 0); };
    ASSERT_TRUE(node(0).write(node(0).generation(), write).ok());
  }
  ASSERT_TRUE(run_until([&] { return node(1).is_level_with(node(0)); }, kFailoverMs));
  outrun_backlog(node(0), key_);
  run(2 * settings_.node_timeout);
  node(2).start();
  const auto copies = [&] {
    return node(2).cluster().replication().primary.state ==
           ReplicationStatus::Link::State::kSyncing;
  };
  ASSERT_TRUE(run_until(copies, kFailoverMs));
  slow_down(0);
  run(3 * settings_.node_timeout);
  ASSERT_TRUE(copies());
  ASSERT_TRUE(
      run_until([&] { return node(0).membership().is_unfit(); }, 2 * settings_.node_timeout));
  EXPECT_TRUE(copies()) << "the primary has waited for the end of the copy";
  // The heir needs that replica, whose snapshot first waits half a node timeout for a commit.
  const TimeMs limit_ms = settings_.node_timeout / 2 + 2 * settings_.node_timeout;
  EXPECT_TRUE(run_until([&] { return admits(node(1)) || admits(node(2)); }, limit_ms));
}

TEST_F(SlowLinks, EachMemberStepsAsideOnlyOnceIfAllLinksAreSlow) {
  form_set();
  for (const size_t index : {0, 1, 2}) slow_down(index);
  expect_moments_of_lease();
  std::vector<int> times(nodes_.size());
  std::vector<bool> was_unfit(nodes_.size());
  const auto count = [&] {
    for (size_t i = 0; i < nodes_.size(); ++i) {
      times[i] += !was_unfit[i] && node(i).membership().is_unfit() ? 1 : 0;
      was_unfit[i] = node(i).membership().is_unfit();
    }
    return false;
  };
  run_until(count, kHoldDownTimeouts * settings_.node_timeout);
  EXPECT_EQ(std::ranges::max(times), 1);
}

class SlowHandOver : public SeededNodes {
 protected:
  void SetUp() override {
    settings_.places[1].priority = 2;
    form_set();
  }
  // Node 0 hands over while a write waits for its copies. Returns how that wait has ended.
  Status hand_over_with_write(WriteAcks acks, TimeMs limit_ms) {
    EXPECT_TRUE(put(node(0), key_).ok());
    ClusterNode& primary = node(0).cluster();
    const auto copied = std::make_shared<Status>(Status::incomplete("it still waits"));
    primary.await({acks, primary.gate().routing()->quorum.term, node(0).last_write_end()}, 10'000,
                  [copied](const Status& result) { *copied = result; });
    EXPECT_TRUE(primary.hand_over({}).ok());
    EXPECT_TRUE(run_until([&] { return owns_slots(1); }, limit_ms));
    return *copied;
  }
};

TEST_F(SlowHandOver, FailsNoWriteThatWaitsForAMajority) {
  node(0).work().set_sync_delay(500);
  EXPECT_TRUE(hand_over_with_write(WriteAcks::kMajority, 800).ok());
}

TEST_F(SlowHandOver, FailsNoWriteThatWaitsForAll) {
  node(2).work().set_sync_delay(500);
  EXPECT_TRUE(hand_over_with_write(WriteAcks::kAll, 800).ok());
}

TEST_F(SlowHandOver, OutlastsTheRepeatOfItsRequest) {
  node(2).kill();
  EXPECT_FALSE(hand_over_with_write(WriteAcks::kAll, 2300).ok()) << "it waits for two seconds";
}

TEST_F(SeededNodes, APrimaryWhoseDiskKeepsFailingHandsOver) {
  form_set();
  for (int i = 0; i < 100; ++i) {
    fail_disk(node(0));
    run(100);
  }
  EXPECT_TRUE(admits(node(1)) || admits(node(2)));
}

TEST_F(SeededNodes, TheReplicaWithTheBestPriorityIsElected) {
  settings_.places[3].priority = 1;
  form(1, 5);
  node(0).kill();
  EXPECT_EQ(await_heir(3, 3), &node(3));
}

TEST_F(SeededNodes, ASpareReplicaMovesToAPrimaryThatHasNone) {
  settings_.formation.migration_barrier = 1;
  form(3, 7);
  node(4).kill();
  run(20'000);
  EXPECT_EQ((std::set{node(3).membership().primary(), node(6).membership().primary()}),
            (std::set{node(0).id(), node(1).id()}));
}

TEST_F(SeededNodes, NodesWithEachOthersAddressesNeedNoSeeds) {
  form(3, 3);
  for (const auto& one : nodes_) one->kill();
  node(0).swap_address(node(1));
  node(1).swap_address(node(2));
  start_all();
}

class NamedNodes : public SeededNodes {
 protected:
  NamedNodes() { settings_.dns = &dns_; }
  MemoryDns dns_{network_};
};

TEST_F(NamedNodes, ASetRestartsAndFailsOverWhileDnsHangs) {
  form_set();
  ASSERT_EQ(set_nx(node(0), key_), Reply::kAbsent);
  dns_.set_state(MemoryDns::State::kHangs);
  for (const auto& one : nodes_) one->lose_power();
  node(1).start();
  node(2).start();
  const auto has_leader = [&] { return admits(node(1)) || admits(node(2)); };
  ASSERT_TRUE(run_until(has_leader, 5 * settings_.node_timeout));
  EXPECT_EQ(set_nx(*await_heir(1, 2), key_), Reply::kPresent);
}

TEST_F(NamedNodes, AMemberWithoutStoredAnswersFollowsWhileDnsHangs) {
  form_set();
  dns_.set_state(MemoryDns::State::kHangs);
  ASSERT_TRUE(node(1).engine().put_own("cluster/hosts", std::nullopt).ok());
  node(1).kill();
  node(2).kill();
  node(1).start();
  run(3 * settings_.node_timeout);
  ASSERT_NE(await_heir(0, 1), nullptr);
  EXPECT_EQ(set_nx(*await_heir(0, 1), key_), Reply::kAbsent);
}

// What `syntropy cluster recover` asks of the survivor that it has chosen.
class LostMajorityScene : public SeededNodes {
 protected:
  Status recover(size_t heir, const std::vector<NodeId>& lost) {
    Status done = node(heir).membership().recover(lost, node(heir).now());
    node(heir).cluster().obey_membership();
    return done;
  }
  void expect_writes_at(size_t heir) {
    ASSERT_TRUE(run_until([&] { return admits(node(heir)); }, 3 * settings_.node_timeout));
    EXPECT_EQ(set_nx(node(heir), "after"), Reply::kAbsent);
  }
};

TEST_F(LostMajorityScene, NoMemberIsGivenUpThatIsStillHeard) {
  form_set();
  EXPECT_FALSE(recover(0, {}).ok());
  EXPECT_FALSE(recover(1, {node(0).id(), node(2).id()}).ok());
  EXPECT_EQ(set_nx(node(0), key_), Reply::kAbsent);
}

TEST_F(LostMajorityScene, TheChosenPrimaryDoesNotStepAsideForItsTimeWithoutAMajority) {
  form_set();
  const std::vector<NodeId> lost = {node(1).id(), node(2).id()};
  for (const size_t index : {1, 2}) node(index).kill();
  run(5 * settings_.node_timeout);
  for (const size_t index : {1, 2}) lose_disk(index);
  const auto have_copies = [&] {
    using Replica = ReplicationStatus::Replica;
    return std::ranges::count(node(0).cluster().replication().replicas, Replica::State::kOnline,
                              &Replica::state) == 2;
  };
  ASSERT_TRUE(run_until(have_copies, kFailoverMs));
  run(settings_.node_timeout / 4);
  // The primary gets its lease only when the new members have synced its lineage.
  for (const size_t index : {0, 1, 2}) node(index).set_sync_delay(settings_.node_timeout / 10);
  ASSERT_TRUE(node(0).membership().group().state().config.contains(lost.front()));
  const Status recovered = recover(0, lost);
  ASSERT_TRUE(recovered.ok()) << recovered.message();
  const auto steps_aside = [&] { return node(0).membership().is_unfit(); };
  EXPECT_FALSE(run_until(steps_aside, 3 * settings_.node_timeout));
  expect_writes_at(0);
}

TEST_F(LostMajorityScene, WhatOnlyASalvagedSurvivorHasIsSetAside) {
  form_set();
  ASSERT_EQ(set_nx(node(0), other_key_), Reply::kAbsent);
  run(1000);
  node(2).kill();
  ASSERT_EQ(set_nx(node(0), key_), Reply::kAbsent);
  node(0).kill();
  node(1).kill();
  node(1).lose_rows(1001, 2000, nullptr, false);
  node(1).start();
  node(2).start();
  run(10'000);
  ASSERT_FALSE(admits(node(1)) || admits(node(2)));
  ASSERT_TRUE(recover(2, {node(0).id()}).ok());
  expect_writes_at(2);
  ASSERT_TRUE(run_until([&] { return at_rest(); }, kFailoverMs));
  EXPECT_EQ(get(node(2), key_), Reply::kAbsent);
  EXPECT_TRUE(node(2).keys_set_aside().contains(key_));
  EXPECT_TRUE(has_row(node(1), other_key_));
}

TEST_F(LostMajorityScene, ASalvagedSurvivorBringsNoWriteThatWasNeverCommitted) {
  form_set();
  cut_off(0);
  ASSERT_EQ(set_nx(node(0), key_), Reply::kFailed);
  node(0).kill();
  ASSERT_TRUE(run_until([&] { return admits(node(1)) || admits(node(2)); }, kFailoverMs));
  const size_t heir = admits(node(1)) ? 1 : 2;
  ASSERT_EQ(get(node(heir), key_), Reply::kAbsent);
  node(3 - heir).kill();
  run(5000);
  node(0).lose_rows(1001, 2000, nullptr, false);
  node(heir).kill();
  heal(0);
  node(0).start();
  node(heir).start();
  run(10'000);
  ASSERT_TRUE(recover(heir, {node(3 - heir).id()}).ok());
  expect_writes_at(heir);
  ASSERT_TRUE(run_until([&] { return at_rest(); }, kFailoverMs));
  EXPECT_EQ(get(node(heir), key_), Reply::kAbsent);
}

TEST_F(LostMajorityScene, APrimaryThatHasLostRowsGoesOnAlone) {
  form_set();
  ASSERT_EQ(set_nx(node(0), key_), Reply::kAbsent);
  for (const auto& one : nodes_) one->kill();
  node(0).lose_rows(1001, 2000, nullptr, false);
  node(0).start();
  run(4000);
  ASSERT_TRUE(recover(0, {node(1).id(), node(2).id()}).ok());
  expect_writes_at(0);
  node(1).new_disk();
  node(2).new_disk();
  start_all();
  EXPECT_TRUE(has_row(node(2), key_));
}

TEST_F(LostMajorityScene, AReplicaGoesOnBehindTheMarkOfItsWitness) {
  settings_.places[2].is_witness = true;
  form_set();
  node(1).kill();
  run(3000);
  ASSERT_EQ(set_nx(node(0), key_), Reply::kAbsent);
  node(0).kill();
  node(1).start();
  run(10'000);
  ASSERT_FALSE(admits(node(1)));
  EXPECT_FALSE(recover(2, {node(0).id()}).ok());
  ASSERT_TRUE(recover(1, {node(0).id()}).ok());
  expect_writes_at(1);
}

// What /readyz goes by.
class Readiness : public SeededNodes {
 protected:
  ShardStanding standing(size_t index) { return *node(index).cluster().standing(); }
  bool is_ready(size_t index) {
    const auto standing = node(index).cluster().standing();
    const bool has_place = node(index).membership().primary() || owns_slots(index);
    return has_place && standing != nullptr && standing->is_ready();
  }
  bool await_ready(size_t index) {
    return run_until([&] { return is_ready(index); }, kFailoverMs);
  }
  bool stay_ready(size_t a, size_t b, TimeMs ms) {
    return !run_until([&] { return !is_ready(a) || !is_ready(b); }, ms);
  }
};

TEST_F(Readiness, TheNextDiskMayBeEmptiedOnceAMemberIsReady) {
  form_set();
  ASSERT_EQ(set_nx(node(0), key_), Reply::kAbsent);
  for (const size_t index : {1, 2, 0}) {
    const NodeId old_id = node(index).id();
    lose_disk(index);
    ASSERT_TRUE(await_ready(index));
    EXPECT_FALSE(node(index).membership().group().state().config.contains(old_id));
    EXPECT_FALSE(node(index).membership().member(old_id)) << "the failure detector counts it";
    EXPECT_FALSE(node(index).membership().group().state().recovering);
    EXPECT_TRUE(has_row(node(index), key_));
  }
}

TEST_F(Readiness, TheSurvivorsStayReadyThroughAFailover) {
  form_set();
  ASSERT_TRUE(standing(0).has_margin);
  cut_off(0);
  EXPECT_TRUE(stay_ready(1, 2, 10'000));
  EXPECT_FALSE(is_ready(0));
  EXPECT_FALSE(standing(await_heir(1, 2)->index()).has_margin);
}

TEST_F(Readiness, TheOthersStayReadyWhileAMemberIsReplaced) {
  form_set();
  lose_disk(2);
  EXPECT_TRUE(stay_ready(0, 1, 15'000));
  EXPECT_TRUE(is_ready(2));
}

// A restarted node listens to the others before it publishes anything, and finds its suspect meanwhile.
TEST_F(Readiness, AMemberThatStaysDownFailsThoughAllOthersHaveRestarted) {
  form_set();
  const NodeId absent = node(2).id();
  for (size_t i = 0; i < 3; ++i) node(i).kill();
  node(0).start();
  run(settings_.node_timeout / 2);
  node(1).start();
  const auto has_failed = [&] {
    return node(0).membership().liveness(absent) == Liveness::kFailed;
  };
  EXPECT_TRUE(run_until(has_failed, 10 * settings_.node_timeout));
}

TEST_F(Readiness, AMemberThatCannotReachThePrimaryIsNotReady) {
  form_set();
  cut(0, 1);
  EXPECT_TRUE(stay_ready(0, 2, 3 * settings_.node_timeout));
  EXPECT_FALSE(standing(1).reaches_primary);
  EXPECT_NE(node(1).cluster().replication().primary.state,
            ReplicationStatus::Link::State::kConnected);
  heal(1);
  EXPECT_TRUE(await_ready(1));
}

TEST_F(Readiness, ARestartedMemberIsReadyOnlyWhenItHasCaughtUp) {
  settings_.places[2].is_witness = true;
  form_set();
  node(1).kill();
  run(3000);
  const std::vector<std::string> keys = keys_in(SlotRanges::all(), 2000);
  for (const std::string& key : keys) ASSERT_TRUE(put(node(0), key).ok());
  node(1).start();
  ASSERT_TRUE(await_ready(1));
  node(0).kill();
  ASSERT_EQ(await_heir(1, 1), &node(1));
  EXPECT_TRUE(has_row(node(1), keys.back()));
}

}  // namespace
}  // namespace syntropy::testing
