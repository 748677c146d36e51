// A primary that returns with a disk from before its last lineage. No offset shows that loss.
#include <gtest/gtest.h>

#include "tests/membership/three_primaries.h"

namespace syntropy {
namespace {

class OlderDiskTest : public testing::ThreePrimaries {};

// The shard may have purged up to the replica's clock. A write below it would be dropped.
TEST_F(OlderDiskTest, PrimaryFromAnEarlierLineageLearnsHowFarItsReplicasClockHasCome) {
  const HlcStamp reached = hlc_stamp(1'700'000'000'000, 3);
  cluster.set_clock(3, reached);
  cluster.run_for(2'000);
  MembershipState older = cluster.node(0).state();
  older.version_bound = 8;  // below what it tells from now on

  SeededRandom random(2);
  const OwnReplication later{.lineage = LineageId::random(random), .offset = 100, .complete = true};
  cluster.node(0).set_replication(later, cluster.now());
  cluster.settle(0);
  cluster.run_for(2'000);
  cluster.kill(0);
  cluster.restart_with(0, older);
  cluster.run_for(1'000);
  EXPECT_FALSE(cluster.node(0).has_lost_data());
  EXPECT_GT(cluster.node(0).lost_clock(), reached);
}

}  // namespace
}  // namespace syntropy
