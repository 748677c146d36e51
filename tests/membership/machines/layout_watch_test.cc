#include "membership/machines/layout_watch.h"

#include <gtest/gtest.h>

#include "tests/membership/small_cluster.h"

namespace syntropy {
namespace {

// Three fronts. The first one watches, and the last one is cut off again and again.
class LayoutWatchTest : public ::testing::Test {
 protected:
  static constexpr size_t kWatched = 2;

  void SetUp() override {
    for (size_t i = 0; i <= kWatched; ++i) {
      fronts_.node(i).set_machine({FrontFact{.is_founder = i == 0, .started_ms = 1}},
                                  fronts_.now());
      fronts_.settle(i);
    }
    fronts_.meet_all();
    fronts_.run_for(5 * node_timeout_ms());
    ASSERT_TRUE(is_up());
  }

  TimeMs node_timeout_ms() { return fronts_.node(0).node_timeout_ms(); }

  MachineLayout::Machine watched() {
    return *watch_.view(fronts_.node(0), fronts_.now()).find_machine(fronts_.id(kWatched));
  }
  bool is_up() { return watched().state == MachineLayout::State::kUp; }

  // Returns as soon as the machine is heard again.
  void cut_and_heal() {
    fronts_.cut(0, kWatched);
    fronts_.cut(1, kWatched);
    ASSERT_TRUE(fronts_.run_until([this] { return watched().silent_since.has_value(); }));
    fronts_.heal();
    ASSERT_TRUE(fronts_.run_until([this] { return !watched().silent_since; }));
  }

  SmallCluster fronts_{kWatched + 1, /*seed=*/1, MachineFact{FrontFact()}};
  LayoutWatch watch_;
};

TEST_F(LayoutWatchTest, ABurstOfCutsCostsOnlyAShortWait) {
  for (int cut = 0; cut < 12; ++cut) cut_and_heal();
  EXPECT_FALSE(is_up());
  fronts_.run_for(3 * node_timeout_ms());
  EXPECT_TRUE(is_up());
}

TEST_F(LayoutWatchTest, AMachineThatKeepsFailingStaysSilentBetweenItsFailures) {
  for (int cut = 0; cut < 8; ++cut) {
    cut_and_heal();
    fronts_.run_for(10 * node_timeout_ms());
    // The waits are 0, 1, 3, 7 and then 15 node timeouts.
    EXPECT_EQ(is_up(), cut < 4) << cut;
  }
  fronts_.run_for(5 * node_timeout_ms());
  EXPECT_TRUE(is_up());
}

}  // namespace
}  // namespace syntropy
