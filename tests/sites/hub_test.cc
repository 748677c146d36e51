// A hub and its edge in virtual time, without trouble.
#include <gtest/gtest.h>
#include <spdlog/spdlog.h>

#include <memory>
#include <string>

#include "tests/sites/site_operator.h"
#include "tests/sites/site_world.h"

namespace syntropy::testing {
namespace {

// Its last site is an edge, whose hub is the founder and has one node.
std::unique_ptr<SiteWorld> draw_world() {
  for (uint64_t seed = 1;; ++seed) {
    auto world = std::make_unique<SiteWorld>(SiteSimulationOptions{.seed = seed});
    const SimSite* const hub = world->sites().back()->hub;
    if (hub == world->sites().front().get() && hub->nodes.size() == 1) return world;
  }
}

TEST(HubTest, AnIdleLinkShipsAWriteWithoutWaitingForAHeartbeat) {
  constexpr TimeMs kSettleMs = 2000;
  constexpr TimeMs kShipMs = 100;
  spdlog::set_level(spdlog::level::off);
  const std::unique_ptr<SiteWorld> world = draw_world();
  ASSERT_GT(world->link_options().edge_heartbeat_ms, 2 * kShipMs);
  const auto pass = [&](TimeMs ms) { world->run_until([] { return false; }, ms); };
  SimSite& edge = *world->sites().back();
  SiteOperator site_operator(*world);
  site_operator.start_sites();
  site_operator.found(*edge.hub);
  pass(kSettleMs);
  site_operator.link(edge);

  LinkedNode& hub = *edge.hub->nodes.front();
  const std::string key = (edge.scope.writes.empty() ? edge.scope.reads : edge.scope.writes)[0];
  const auto put = [&](Tick& tick) { tick.put(0, key, RowKind::kString, "value", 0); };
  for (uint64_t writes = 1; writes <= 10; ++writes) {
    pass(kSettleMs);
    EXPECT_TRUE(hub.sim().write(hub.store().home().slots().generation, put).ok());
    pass(kShipMs);
    EXPECT_EQ(hub.links()->report()->peers.at(0).sent_rows, writes);
  }
  EXPECT_EQ(world->violation(), "");
  for (const auto& node : world->nodes()) node->sim().kill();
}

}  // namespace
}  // namespace syntropy::testing
