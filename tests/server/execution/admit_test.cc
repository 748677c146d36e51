// admit() as a function of values: each rule, and which of two rules wins.
#include <gtest/gtest.h>

#include "server/execution/admission.h"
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
  NodeState node_{.in_cluster = true, .routing = &routing_, .may_serve = true};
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

TEST_F(Admit, TheKeysOfAMigratingSlotAreLookedUpFirst) {
  routing_.migrating = {{slot_of("k"), 0}};
  EXPECT_EQ(action(write_), Action::kLookUp);
  write_.keys.note_lookup(/*found=*/false);
  EXPECT_EQ(admit(write_, client_, node_).redirect.kind, Redirect::Kind::kAsk);
}

TEST_F(Admit, AFullStoreGetsOneRoundOfEviction) {
  node_.may_gain_room = node_.is_full = true;
  EXPECT_EQ(action(read_), Action::kRun);
  EXPECT_EQ(action(write_), Action::kWaitForRoom);
  write_.waited_for_room = true;
  EXPECT_EQ(refusal(write_), RefusalCode::kStoreFull);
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
