// admit() as a function of values: each rule, and which of two rules wins.
#include <gtest/gtest.h>

#include "server/execution/admission.h"
#include "server/execution/copies.h"
#include "tests/support/fake_cluster.h"

namespace syntropy::testing {
namespace {

class Admit : public ::testing::Test {
 protected:
  using Action = Admission::Action;

  Admit() {
    client_.authenticated = true;
    write_.keys.add("k");
    routing_.self = node_id('1');
    routing_.nodes = {{.id = routing_.self, .host = "here"}};
    routing_.covered = true;
  }

  Action action(const Request& request) { return admit(request, client_, node_).action; }
  RefusalCode refusal(const Request& request) { return admit(request, client_, node_).refusal; }

  Request read_{.flags = kReadOnly, .all_flags = kReadOnly};
  Request write_{
      .flags = kWrite, .all_flags = kWrite, .writes = true, .may_write = true, .needs_room = true};
  Client client_;
  Routing routing_;
  NodeState node_{.in_cluster = true, .routing = &routing_, .may_serve = true, .has_lease = true};
};

TEST_F(Admit, AnUnauthenticatedClientLearnsNothingOfTheNode) {
  client_.authenticated = false;
  node_.may_serve = false;
  node_.disk = Status::io_error("full");
  EXPECT_EQ(refusal(write_), RefusalCode::kNotAuthenticated);
}

TEST_F(Admit, ANodeThatCannotKeepAWriteStillReads) {
  EXPECT_EQ(action(write_), Action::kRun);
  node_.lacks_replicas = true;
  EXPECT_EQ(refusal(write_), RefusalCode::kNoReplicas);
  node_.disk = Status::io_error("full");
  EXPECT_EQ(refusal(write_), RefusalCode::kDiskFailed);
  node_.upstream = NodeState::Upstream::kFollowing;
  EXPECT_EQ(refusal(write_), RefusalCode::kReadOnly);
  EXPECT_EQ(action(read_), Action::kRun);
  node_.upstream = NodeState::Upstream::kCopying;
  EXPECT_EQ(refusal(read_), RefusalCode::kLoading);
}

TEST_F(Admit, WithoutALeaseTheClientIsToldOrTheProxyAsksAgain) {
  node_.may_serve = false;
  EXPECT_EQ(action(write_), Action::kRedirect);
  EXPECT_EQ(admit(write_, client_, node_).redirect.kind, Redirect::Kind::kClusterDown);
  client_.proxied = true;
  EXPECT_EQ(action(write_), Action::kForward);
}

TEST_F(Admit, ASlotInTransitIsWaitedForOnce) {
  routing_.given = {{slot_of("k"), slot_of("k")}};
  EXPECT_EQ(action(write_), Action::kWaitForSlot);
  write_.waited_for_slot = true;
  EXPECT_EQ(action(write_), Action::kRedirect);
}

TEST_F(Admit, AnEarlyReplyNeedsTheLeaseAndTheMajority) {
  client_.write_acks = WriteAcks::kOne;
  EXPECT_EQ(action(write_), Action::kRun);
  node_.has_lease = false;
  EXPECT_EQ(action(write_), Action::kWaitForQuorum);
  EXPECT_EQ(action(read_), Action::kWaitForQuorum);
  routing_.quorum.majority = Quorum::State::kMissing;
  EXPECT_EQ(action(write_), Action::kRefuse);
}

TEST_F(Admit, OnlyTheEarlyClientDoesNotWaitForItsWrite) {
  routing_.quorum.term = 3;
  read_.keys.add("k");
  ClusterGate gate;
  gate.publish(std::make_shared<const Routing>(routing_));
  gate.set_commit_point({.term = 3, .majority = 10});
  SlotOffsets offsets;
  offsets.begin_record(20);
  offsets.note(slot_of("k"));
  const auto awaited = [&](const Request& request, WriteAcks acks) {
    return copies_for(guarantee_of(request, acks, routing_), offsets, gate).acks;
  };
  EXPECT_TRUE(guarantee_of(write_, WriteAcks::kOne, routing_).is_early_write);
  EXPECT_FALSE(guarantee_of(read_, WriteAcks::kOne, routing_).is_early_write);
  EXPECT_FALSE(guarantee_of(write_, WriteAcks::kMajority, routing_).is_early_write);
  EXPECT_EQ(awaited(write_, WriteAcks::kOne), WriteAcks::kOne);
  EXPECT_EQ(awaited(read_, WriteAcks::kOne), WriteAcks::kOne);
  EXPECT_EQ(awaited(read_, WriteAcks::kMajority), WriteAcks::kMajority);
  EXPECT_EQ(awaited(read_, WriteAcks::kAll), WriteAcks::kMajority);
  EXPECT_EQ(awaited(write_, WriteAcks::kAll), WriteAcks::kAll);
}

TEST_F(Admit, AnEarlyReadFailsIfItsSlotHasLeftMeanwhile) {
  routing_.quorum.term = 3;
  read_.keys.add("k");
  const Guarantee guarantee = guarantee_of(read_, WriteAcks::kOne, routing_);
  ++routing_.serial;
  routing_.owner[slot_of("k")] = Routing::kNobody;
  ClusterGate gate;
  gate.publish(std::make_shared<const Routing>(routing_));
  const Copies copies = copies_for(guarantee, SlotOffsets(), gate);
  EXPECT_EQ(copies.acks, WriteAcks::kMajority);
  EXPECT_EQ(copies.offset, Copies::kSlotHasLeft);
}

TEST_F(Admit, AFullStoreGetsOneRoundOfEviction) {
  node_.may_gain_room = node_.is_full = true;
  EXPECT_EQ(action(read_), Action::kRun);
  EXPECT_EQ(action(write_), Action::kWaitForRoom);
  write_.waited_for_room = true;
  EXPECT_EQ(refusal(write_), RefusalCode::kStoreFull);
}

TEST_F(Admit, AReplicaWaitsOnceForItsReplayAndShowsNothingUncommitted) {
  routing_.primary = node_id('2');
  node_.readability = Readability::kBehind;
  EXPECT_EQ(action(Request()), Action::kRun);
  EXPECT_EQ(action(read_), Action::kWaitForReplay);
  read_.waited_for_replay = true;
  EXPECT_EQ(action(read_), Action::kRun);
  node_.readability = Readability::kUncommitted;
  EXPECT_EQ(refusal(read_), RefusalCode::kLoading);
}

TEST_F(Admit, APauseOfWritesHoldsNeitherReadsNorWhatIsQueued) {
  node_.pause = NodeState::Pause::kWrites;
  EXPECT_EQ(action(read_), Action::kRun);
  EXPECT_EQ(action(write_), Action::kWaitForPause);
  client_.transaction.begin();
  EXPECT_EQ(action(write_), Action::kQueue);
}

}  // namespace
}  // namespace syntropy::testing
