// Time that goes by unseen ends a node's leases all the same.
#include "server/cluster/clock_watch.h"

#include <gtest/gtest.h>

#include "server/cluster/routing.h"
#include "tests/support/manual_clock.h"

namespace syntropy {
namespace {

TEST(ClockWatch, TimeThatAllClocksShowIsNotLost) {
  testing::ManualClock clock;
  ClockWatch watch;
  EXPECT_EQ(watch.lost_ms(clock), 0u);
  clock.advance_ms(5000);
  EXPECT_EQ(watch.lost_ms(clock), 0u);
  clock.suspend_ms(5000);
  EXPECT_EQ(watch.lost_ms(clock), 0u);
}

TEST(ClockWatch, ADateThatJumpsAheadMayBeLostTime) {
  testing::ManualClock clock;
  ClockWatch watch;
  (void)watch.lost_ms(clock);
  clock.set_wall_ms(clock.wall_ms() + 700);
  EXPECT_EQ(watch.lost_ms(clock), 700u);
  EXPECT_EQ(watch.lost_ms(clock), 0u) << "once";
  clock.set_wall_ms(clock.wall_ms() - 500);
  EXPECT_EQ(watch.lost_ms(clock), 0u) << "set back";
  clock.set_wall_ms(clock.wall_ms() + 500);
  EXPECT_EQ(watch.lost_ms(clock), 500u);
  clock.set_wall_ms(clock.wall_ms() + uint64_t{400} * 86'400'000);
  EXPECT_EQ(watch.lost_ms(clock), 86'400'000u) << "a day at most";
}

TEST(ClusterGate, ALeaseRunsOutWhileTheMachineSleepsOrIsFrozen) {
  testing::ManualClock clock;
  ClockWatch watch;
  (void)watch.lost_ms(clock);
  ClusterGate gate;
  const auto serves = [&] { return gate.may_serve(clock.lease_ms(), clock.wall_ms()); };
  const auto lease = [&](uint64_t ms) {
    const uint64_t until = clock.lease_ms() + ms;
    gate.set_serve_until(until, watch.wall_ms_at(until));
  };
  EXPECT_FALSE(serves());
  lease(1000);
  clock.advance_ms(999);
  EXPECT_TRUE(serves());
  clock.advance_ms(1);
  EXPECT_FALSE(serves());
  lease(1000);
  clock.suspend_ms(1500);
  EXPECT_FALSE(serves());
  lease(1000);
  clock.set_wall_ms(clock.wall_ms() + 1500);  // the hypervisor sets the date
  EXPECT_FALSE(serves());
}

}  // namespace
}  // namespace syntropy
