// How a store that becomes the writer estimates the clock of the former one.
#include "storage/keyspace/version_clock.h"

#include <gtest/gtest.h>

#include "tests/support/manual_clock.h"

namespace syntropy {
namespace {

class VersionClockTest : public ::testing::Test {
 protected:
  void receive(uint64_t ms) { versions_.follow(hlc_stamp(ms, ++counter_)); }
  int64_t lead_ms() {
    return static_cast<int64_t>(hlc_ms(versions_.stamp_above(0)) - clock_.wall_ms());
  }

  testing::ManualClock clock_;
  VersionClock versions_{clock_, {.writer = 1}, 60'000};
  const uint64_t start_ms_ = clock_.wall_ms();
  uint16_t counter_ = 0;
};

TEST_F(VersionClockTest, BacklogAfterAStallSaysNothingOfTheOtherClock) {
  receive(start_ms_ + 3000);
  clock_.advance_ms(4000);
  receive(start_ms_ + 3010);
  receive(start_ms_ + 3020);
  clock_.advance_ms(1100);
  versions_.advance_past_last_writer(/*known=*/hlc_stamp(start_ms_ + 3500, 0));
  EXPECT_GE(lead_ms(), 3000);
}

TEST_F(VersionClockTest, ClockThatStandsStillIsNotTakenForOneThatRuns) {
  for (int i = 0; i < 5; ++i) {
    receive(start_ms_ + 10'000);
    clock_.advance_ms(i < 4 ? 2000 : 0);
  }
  versions_.advance_past_last_writer();
  EXPECT_LT(lead_ms(), 2100);
}

}  // namespace
}  // namespace syntropy
