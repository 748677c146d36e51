// How fast passwords may be tried.
#include "server/services/clients/login_throttle.h"

#include <gtest/gtest.h>

#include <vector>

namespace syntropy {
namespace {

constexpr uint64_t kHere = 1;
constexpr uint64_t kElsewhere = 2;

class LoginThrottleTest : public ::testing::Test {
 protected:
  /// Whether the attempt was looked at; it was wrong then.
  bool fail(uint64_t address, uint64_t* ticket) {
    const bool admitted = throttle_.admit(address, ticket, now_ms_);
    if (admitted) throttle_.failed(address, now_ms_);
    return admitted;
  }
  bool fail(uint64_t address = kHere) {
    uint64_t ticket = 0;
    const bool admitted = fail(address, &ticket);
    throttle_.leave(address, &ticket);
    return admitted;
  }
  void use_up() {
    while (fail()) {
    }
  }

  LoginThrottle throttle_;
  uint64_t now_ms_ = 1'000'000;
};

TEST_F(LoginThrottleTest, AnAddressThatFailsIsSlowedDownToTenAttemptsASecond) {
  int attempts = 0;
  for (const uint64_t end_ms = now_ms_ + 60'000; now_ms_ < end_ms; ++now_ms_) attempts += fail();
  EXPECT_GE(attempts, 600);
  EXPECT_LE(attempts, 610);
}

TEST_F(LoginThrottleTest, OtherAddressesNeverWait) {
  use_up();
  EXPECT_TRUE(fail(kElsewhere));
}

TEST_F(LoginThrottleTest, RightPasswordsCostNothing) {
  use_up();
  now_ms_ += LoginThrottle::kIntervalMs;
  for (int i = 0; i < 1000; ++i) {
    uint64_t ticket = 0;
    EXPECT_TRUE(throttle_.admit(kHere, &ticket, now_ms_));
  }
}

TEST_F(LoginThrottleTest, WhoWaitsGoesBeforeWhoComes) {
  use_up();
  uint64_t ticket = 0;
  EXPECT_FALSE(throttle_.admit(kHere, &ticket, now_ms_));
  EXPECT_NE(ticket, 0u);
  now_ms_ += LoginThrottle::kIntervalMs;
  EXPECT_FALSE(fail());
  EXPECT_TRUE(throttle_.admit(kHere, &ticket, now_ms_));
  EXPECT_EQ(ticket, 0u);
  EXPECT_TRUE(fail());
}

TEST_F(LoginThrottleTest, WhoWasWrongIsBehindTheOthersAgain) {
  use_up();
  uint64_t guesser = 0;
  uint64_t member = 0;
  EXPECT_FALSE(fail(kHere, &guesser));
  EXPECT_FALSE(fail(kHere, &member));
  EXPECT_LT(guesser, member);
  now_ms_ += LoginThrottle::kIntervalMs;
  EXPECT_TRUE(fail(kHere, &guesser));
  EXPECT_FALSE(fail(kHere, &guesser));
  EXPECT_GT(guesser, member);
}

TEST_F(LoginThrottleTest, WhoGaveUpHoldsNobodyUp) {
  use_up();
  uint64_t ticket = 0;
  EXPECT_FALSE(throttle_.admit(kHere, &ticket, now_ms_));
  throttle_.leave(kHere, &ticket);
  EXPECT_EQ(ticket, 0u);
  now_ms_ += LoginThrottle::kIntervalMs;
  EXPECT_TRUE(fail());
}

TEST_F(LoginThrottleTest, HoweverManyAddressesFailMemoryIsBounded) {
  for (uint64_t address = 0; address < 3 * LoginThrottle::kMostAddresses; ++address) {
    EXPECT_TRUE(fail(address));
  }
  EXPECT_EQ(throttle_.size(), LoginThrottle::kMostAddresses);
  now_ms_ += LoginThrottle::kIntervalMs;
  fail(UINT64_MAX);
  EXPECT_EQ(throttle_.size(), 1u);
}

TEST_F(LoginThrottleTest, OldFingerprintsAreForgottenUnlessTheyRecur) {
  EXPECT_FALSE(throttle_.remember(0));
  EXPECT_FALSE(throttle_.remember(1));
  for (uint64_t other = 2; other < 3 * LoginThrottle::kRememberedLogins; ++other) {
    EXPECT_FALSE(throttle_.remember(other));
    EXPECT_TRUE(throttle_.remember(0));
  }
  EXPECT_FALSE(throttle_.remember(1));
}

TEST_F(LoginThrottleTest, AnAddressWhereSomebodyWaitsIsNotForgotten) {
  use_up();
  uint64_t ticket = 0;
  EXPECT_FALSE(throttle_.admit(kHere, &ticket, now_ms_));
  for (uint64_t address = 10; address < 10 + 2 * LoginThrottle::kMostAddresses; ++address) {
    fail(address);
  }
  EXPECT_FALSE(fail());
  throttle_.leave(kHere, &ticket);
}

}  // namespace
}  // namespace syntropy
