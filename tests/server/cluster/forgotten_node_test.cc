// CLUSTER FORGET reaches some nodes late, and the node that it names has become needed by then.
#include <gtest/gtest.h>

#include "tests/server/cluster/quorum_scene.h"

namespace syntropy::testing {
namespace {

class ForgottenNodeTest : public QuorumScene {
 protected:
  bool knows(size_t at, size_t whom) {
    return node(at).membership().members().find(node(whom).id()) != nullptr;
  }
  bool is_whole() { return all_have_met() && at_rest(); }
};

TEST_F(ForgottenNodeTest, WriteOfAnElectedNodeThatWasForgottenIsThereWhenItIsMetAgain) {
  form(3, 4);
  cut_off(0);
  forget(0, 3);
  ASSERT_TRUE(run_until([&] { return admits(node(3)); }, kFailoverMs));
  ASSERT_TRUE(put(node(3), key_).ok());
  cut_off(3);
  run(3 * settings_.node_timeout);
  heal(0);
  cut_off(3);
  ASSERT_TRUE(run_until([&] { return !knows(1, 3) && !knows(2, 3); }, kFailoverMs));

  heal(3);
  meet(1, 3);
  ASSERT_TRUE(run_until([&] { return is_whole(); }, kFailoverMs));
  EXPECT_TRUE(has_row(node(0), key_) && has_row(node(3), key_));
}

TEST_F(ForgottenNodeTest, PrimaryThatCannotStoreItsReturnCommitsNothingAlone) {
  form(3, 4);
  forget(0, 3);
  run(3000);
  ASSERT_EQ(members(0), 1u);
  meet(1, 3);
  ASSERT_TRUE(
      run_until([&] { return !node(0).cluster().replication().replicas.empty() && knows(0, 3); },
                kFailoverMs));
  fail_disk(node(0));
  const auto has_decided = [&] {
    return node(0).membership().group().leadership().config.contains(node(3).id());
  };
  ASSERT_TRUE(run_until(has_decided, kFailoverMs));
  EXPECT_NE(set_nx(node(0), key_), Reply::kAbsent);
  // Node 3 may take over before the disk works again.
  EXPECT_TRUE(run_until([&] { return members(0) == 2 || members(3) == 2; }, kFailoverMs));
}

}  // namespace
}  // namespace syntropy::testing
