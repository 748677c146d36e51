// How soon a site ships a write: in virtual time, and without trouble.
#include <gtest/gtest.h>
#include <spdlog/spdlog.h>

#include <functional>
#include <memory>
#include <string>

#include "storage/row/local_keys.h"
#include "tests/sites/site_operator.h"
#include "tests/sites/site_world.h"
#include "tests/support/engine_helpers.h"

namespace syntropy::testing {
namespace {

class ShippingDelayTest : public ::testing::Test {
 protected:
  static constexpr TimeMs kSettleMs = 2000;

  ShippingDelayTest() { spdlog::set_level(spdlog::level::off); }
  void TearDown() override {
    EXPECT_EQ(world_->violation(), "");
    for (const auto& node : world_->nodes()) node->sim().kill();
  }

  /// Takes the first world whose founder has one node, and in which `choose` finds a peer for it.
  SimSite& link_founder(const std::function<SimSite*()>& choose) {
    SimSite* peer = nullptr;
    for (uint64_t seed = 1; peer == nullptr; ++seed) {
      world_ = std::make_unique<SiteWorld>(SiteSimulationOptions{.seed = seed});
      if (founder().site().nodes.size() == 1) peer = choose();
    }
    operator_ = std::make_unique<SiteOperator>(*world_);
    operator_->start_sites();
    operator_->found(founder().site());
    pass(kSettleMs);
    operator_->link(*peer);
    return *peer;
  }
  LinkedNode& founder() { return *world_->sites().front()->nodes.front(); }
  void pass(TimeMs ms) { world_->network().run_until(world_->now() + ms); }
  void write(const std::string& key) {
    const auto put = [&](Tick& tick) { tick.put(0, key, RowKind::kString, "value", 0); };
    EXPECT_TRUE(founder().sim().write(founder().store().home().slots().generation, put).ok());
  }

  std::unique_ptr<SiteWorld> world_;
  std::unique_ptr<SiteOperator> operator_;
};

TEST_F(ShippingDelayTest, IdleLinkOfAHubShipsAWriteWithoutWaitingForAHeartbeat) {
  constexpr TimeMs kShipMs = 100;
  const SimSite& edge = link_founder([this] {
    SimSite* const last = world_->sites().back().get();
    return last->hub == &founder().site() ? last : nullptr;
  });
  ASSERT_GT(world_->link_options().edge_heartbeat_ms, 2 * kShipMs);
  for (uint64_t writes = 1; writes <= 10; ++writes) {
    pass(kSettleMs);
    write((edge.scope.writes.empty() ? edge.scope.reads : edge.scope.writes)[0]);
    pass(kShipMs);
    EXPECT_EQ(founder().links()->report()->peers.at(0).sent_rows, writes);
  }
}

TEST_F(ShippingDelayTest, SecondWriteOfAMillisecondLeavesInTheNextOne) {
  constexpr TimeMs kArriveMs = 300;
  const SimSite& core = link_founder([this] {
    SimSite* const second = world_->sites()[1].get();
    const bool waits_for_syncs = founder().site().settings.sync == SyncPolicy::kAlways;
    return second->nodes.size() == 1 && !waits_for_syncs ? second : nullptr;
  });
  SimNode& peer = core.nodes.front()->sim();
  for (int round = 0; round < 10; ++round) {
    pass(kSettleMs + round);  // so that no timer of the links comes in time for each round
    write("first");
    pass(0);
    const std::string key = "second:" + std::to_string(round);
    write(key);
    pass(1);
    founder().sim().stop();  // what it has sent is under way
    pass(kArriveMs);
    std::string row_key;
    encode_row_key(0, key, {}, &row_key);
    EXPECT_TRUE(get(peer.engine(), row_key).has_value()) << key;
    founder().sim().resume();
  }
}

}  // namespace
}  // namespace syntropy::testing
