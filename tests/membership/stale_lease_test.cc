// Leases that a primary must not serve by, because their giver may have voted for a successor.
#include <gtest/gtest.h>

#include <variant>

#include "tests/membership/detector/detector_world.h"
#include "tests/membership/three_primaries.h"

namespace syntropy {
namespace {

// The lease is still valid when the hold after the lapse ends. But the voter has been silent since
// it gave the lease.
TEST(StaleLease, LeaseThatWasGivenDuringALapseAndComesLateDoesNotEndIt) {
  DetectorWorld world(6, 3);
  world.run_for(3'000);
  for (size_t i = 1; i < 6; ++i) world.peer(i).alive = false;
  world.run_for(2'000);
  ASSERT_FALSE(world.detector.may_serve(world.now));

  // One exchange with a voter gets through. The message with the lease takes 300 ms.
  const NodeId voter = world.roster.id(1);
  Heartbeat& beat = world.beat(voter);
  const Heartbeat::Numbers ping = beat.next(world.now);
  world.detector.step(voter, Ping{ping.seq, ping.seen, false}, world.now);
  world.take();
  const Ack ack = std::get<Ack>(world.sent.back().message);
  ASSERT_TRUE(beat.receive(ack.seq, ack.seen, ack.no_lease, world.now).heard);
  const Heartbeat::Numbers lease = beat.next(world.now);
  world.run_for(300);
  world.detector.step(voter, Ping{lease.seq, lease.seen, false}, world.now);
  world.take();
  for (int ms = 0; ms < 1'000; ++ms) {
    world.run_for(1);
    ASSERT_FALSE(world.detector.may_serve(world.now)) << ms << " ms after the lease came";
  }

  world.peer(1).alive = true;
  world.run_for(1'500);
  EXPECT_TRUE(world.detector.may_serve(world.now)) << "a new lease of the same voter counts";
}

TEST(StaleLease, ForgottenVoterThatReturnsGetsNoGracePeriod) {
  DetectorWorld world(3, 2);
  world.run_for(3'000);
  world.peer(1).alive = false;
  world.run_for(1'500);
  ASSERT_TRUE(world.detector.may_serve(world.now)) << "one of two voters can elect nobody";

  const NodeId returned = TestRoster::make_id(1.5);
  world.roster.add(returned, /*votes=*/true);
  world.detector.member_returned(returned, world.now);
  EXPECT_FALSE(world.detector.may_serve(world.now)) << "two of three voters may have voted";
}

class ReshardTest : public testing::ThreePrimaries {};

// The target claims each slot before the source gives it up, so the source's claim is often outdated.
TEST_F(ReshardTest, SourceKeepsItsLeasesWhileSlotsMoveOneByOne) {
  Membership& source = cluster.node(0);
  Membership& target = cluster.node(1);
  const auto change = [&](size_t node, const Status& begun) {
    ASSERT_TRUE(begun.ok()) << begun.message();
    cluster.settle(node);
    ASSERT_TRUE(cluster.run_until([&] { return cluster.node(node).custodian().is_settled(); }));
  };
  for (uint16_t slot = 0; slot < 500; ++slot) {
    const SlotRanges moved{{slot, slot}};
    change(1, target.expect_slots(moved, cluster.id(0), cluster.now()));
    change(0, source.give_slots(moved, target.shard(), cluster.now()));
    change(1, target.take_slots(moved, cluster.id(0), 0, cluster.now()));
    ASSERT_TRUE(cluster.run_until(
        [&] { return source.epochs().given.empty() && source.custodian().is_settled(); }));
    ASSERT_EQ(source.health(cluster.now()), ClusterHealth::kOk) << "at slot " << slot;
  }
}

class ForgottenShardTest : public testing::ThreePrimaries {};

// Node 0 hears neither other primary at the end, and together these two can elect node 3.
TEST_F(ForgottenShardTest, ItsReturnDoesNotLetAPrimaryServeBeyondItsLeases) {
  constexpr uint16_t kSlotOfNode2 = 16383;
  constexpr TimeMs kNodeTimeoutMs = 1'000;
  Membership& primary = cluster.node(0);
  cluster.kill(2);
  ASSERT_TRUE(
      cluster.run_until([&] { return primary.liveness(cluster.id(2)) == Liveness::kFailed; }));
  ASSERT_TRUE(primary.forget(cluster.id(2), cluster.now()).ok());
  cluster.settle(0);
  cluster.run_for(3'000);

  cluster.kill(1);
  const TimeMs leases_end = cluster.now() + kNodeTimeoutMs;
  cluster.run_for(600);
  ASSERT_GT(primary.serve_until(), leases_end) << "one of two voters can elect nobody";
  cluster.restart(2);
  cluster.meet(0, 2);
  ASSERT_TRUE(
      cluster.run_until([&] { return primary.slots().owner(kSlotOfNode2) == cluster.id(2); }, 300));
  EXPECT_LE(primary.serve_until(), leases_end);
}

}  // namespace
}  // namespace syntropy
