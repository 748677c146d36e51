// Nodes restart at new addresses, and have stored no address of a peer that is still right.
#include <gtest/gtest.h>

#include <algorithm>
#include <memory>

#include "server/cluster/state_store.h"
#include "tests/server/cluster/quorum_scene.h"

namespace syntropy::testing {
namespace {

class MovedNodeTest : public QuorumScene {
 protected:
  void SetUp() override { form(3, 4); }

  // Each node knows where each node is now, and one of nodes 0 and 3 follows the other.
  bool is_mended() {
    const auto is_found = [this](const auto& sought) {
      return std::ranges::all_of(nodes_, [&](const auto& seeker) {
        const auto view = seeker->membership().member(sought->id());
        return view && view->address.host == sought->host();
      });
    };
    return std::ranges::all_of(nodes_, is_found) && at_rest() &&
           (node(3).membership().primary() == node(0).id() ||
            node(0).membership().primary() == node(3).id());
  }
};

TEST_F(MovedNodeTest, MeetMendsAClusterWhoseNodesHaveAllMoved) {
  ASSERT_TRUE(put(node(0), key_).ok());
  for (const auto& each : nodes_) each->kill();
  for (const auto& each : nodes_) {
    each->change_address();
    each->start();
  }
  ASSERT_FALSE(run_until([&] { return is_mended(); }, 5000));
  for (size_t i = 1; i < nodes_.size(); ++i) meet(0, i);
  ASSERT_TRUE(run_until([&] { return is_mended(); }, kFailoverMs));
  EXPECT_TRUE(has_row(node(3), key_));
}

// A contact is a node that has written to this one, and whose record hasn't come yet.
TEST_F(MovedNodeTest, MeetMendsANodeThatHasStoredOnlyAContact) {
  ASSERT_TRUE(put(node(0), key_).ok());
  node(3).kill();
  node(3).empty_disk();
  node(3).start();
  MembershipState state = node(3).membership().state();
  const auto contact = std::make_shared<MemberRecord>();
  contact->id = node(2).id();
  state.others = {contact};
  ASSERT_TRUE(StateStore(node(3).engine()).save(state, StateStore::Keep::kLog).ok());
  node(3).kill();
  node(3).change_address();
  node(3).start();
  ASSERT_FALSE(run_until([&] { return is_mended(); }, 5000));
  meet(3, 1);
  ASSERT_TRUE(run_until([&] { return is_mended(); }, kFailoverMs));
  EXPECT_TRUE(has_row(node(3), key_));
}

}  // namespace
}  // namespace syntropy::testing
