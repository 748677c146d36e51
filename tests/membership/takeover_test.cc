// CLUSTER FAILOVER TAKEOVER where no majority is left: what it is for.
#include <gtest/gtest.h>

#include "tests/membership/small_cluster.h"

namespace syntropy {
namespace {

bool serves(SmallCluster& cluster, size_t node) {
  return cluster.node(node).health(cluster.now()) == ClusterHealth::kOk;
}

// `primaries` nodes that share the slots, and a replica of each.
void set_up(SmallCluster& cluster, size_t primaries) {
  cluster.meet_all();
  const auto known = [&] {
    for (size_t i = 0; i < 2 * primaries; ++i) {
      if (cluster.node(i).members().size() != 2 * primaries) return false;
    }
    return true;
  };
  ASSERT_TRUE(cluster.run_until(known));
  for (size_t i = 0; i < primaries; ++i) {
    const SlotRange share = {static_cast<uint16_t>(kSlotCount * i / primaries),
                             static_cast<uint16_t>(kSlotCount * (i + 1) / primaries - 1)};
    ASSERT_TRUE(cluster.node(i).add_slots({share}, cluster.now()).ok());
    cluster.settle(i);
    ASSERT_TRUE(cluster.node(primaries + i).replicate(cluster.id(i), cluster.now()).ok());
    cluster.settle(primaries + i);
  }
  cluster.run_for(3000);
  for (size_t i = 0; i < 2 * primaries; ++i) ASSERT_TRUE(serves(cluster, i)) << i;
}

void take_over(SmallCluster& cluster, size_t replica) {
  ASSERT_TRUE(cluster.node(replica).fail_over(FailoverMode::kTakeover, cluster.now()).ok());
  cluster.settle(replica);
}

TEST(Takeover, LastSurvivorServes) {
  SmallCluster cluster(2);
  set_up(cluster, 1);
  cluster.kill(0);
  cluster.run_for(5000);
  EXPECT_FALSE(serves(cluster, 1)) << "its primary may be alive and serve others";
  take_over(cluster, 1);
  EXPECT_TRUE(cluster.run_until([&] { return serves(cluster, 1); }, 2000));
  EXPECT_FALSE(cluster.node(1).primary());

  cluster.kill(1);
  cluster.restart(1);
  EXPECT_TRUE(cluster.run_until([&] { return serves(cluster, 1); }, 2000)) << "and stays so";

  cluster.restart(0);
  ASSERT_TRUE(cluster.run_until([&] { return cluster.node(0).primary() == cluster.id(1); }));
  EXPECT_TRUE(cluster.run_until([&] { return cluster.agreed() && serves(cluster, 1); }));
}

TEST(Takeover, SurvivorThatWasRestartedBeforeServes) {
  SmallCluster cluster(2);
  set_up(cluster, 1);
  cluster.kill(0);
  cluster.kill(1);
  cluster.restart(1);
  cluster.run_for(5000);
  EXPECT_FALSE(serves(cluster, 1));
  take_over(cluster, 1);
  EXPECT_TRUE(cluster.run_until([&] { return serves(cluster, 1); }, 2000));
  cluster.restart(0);
  EXPECT_TRUE(cluster.run_until([&] { return cluster.node(0).primary() == cluster.id(1); }));
}

TEST(TwoShards, EachElectsByItsWitnessAndServesWithoutTheOther) {
  SmallCluster cluster(4);
  set_up(cluster, 2);
  cluster.kill(0);
  ASSERT_TRUE(cluster.run_until([&] { return cluster.all_see_owner(0, 2); }, 3000));
  cluster.kill(2);
  cluster.run_for(5000);
  EXPECT_NE(cluster.node(1).health(cluster.now()), ClusterHealth::kCutOff);
  EXPECT_TRUE(cluster.node(1).group().leadership().has_majority);
}

}  // namespace
}  // namespace syntropy
