#include "storage/base/request_budget.h"

#include <gtest/gtest.h>

#include <optional>

#include "storage/base/random.h"

namespace syntropy {
namespace {

constexpr uint64_t kMebibyte = uint64_t{1} << 20;
constexpr RequestBudget::Limits kSmallLimits{.base_bytes = 8 * kMebibyte};

// Uses the budget up.
uint64_t mebibytes_left(RequestBudget& budget) {
  uint64_t left = 0;
  while (budget.take_bytes(kMebibyte)) ++left;
  return left;
}

TEST(RequestBudget, AllowsItsBaseAndFourTimesItsInput) {
  RequestBudget budget(kSmallLimits);
  budget.add_input(3 * kMebibyte);
  EXPECT_EQ(mebibytes_left(budget), 20U);
  EXPECT_TRUE(budget.status().message().contains("budget of memory (20 MiB)"));
}

TEST(RequestBudget, RefusesEverythingAfterOneRefusal) {
  RequestBudget budget(kSmallLimits);
  EXPECT_FALSE(budget.take_steps(UINT64_MAX));
  budget.add_input(kMebibyte);
  budget.renew_steps();
  EXPECT_FALSE(budget.take_steps(0));
  EXPECT_FALSE(budget.take_bytes(1));
  EXPECT_TRUE(budget.status().message().contains("budget of work"));
}

TEST(RequestBudget, AFrameGivesBackWorkingMemoryButNoHold) {
  RequestBudget budget(kSmallLimits);
  RequestBudget::Hold reply(&budget);
  for (int i = 0; i < 3; ++i) {
    const RequestBudget::Frame frame(budget);
    EXPECT_TRUE(budget.take_bytes(4 * kMebibyte));
    EXPECT_TRUE(reply.add(kMebibyte));
  }
  EXPECT_EQ(mebibytes_left(budget), 5U);
}

TEST(RequestBudget, StoredDataCountOnceHoweverOftenTheyAreRead) {
  // Many more data than the sample holds.
  constexpr uint64_t kData = 200'000;
  constexpr uint64_t kBytes = 1024;
  RequestBudget budget(kSmallLimits);
  for (int pass = 0; pass < 3; ++pass) {
    SeededRandom hashes(1);
    for (uint64_t i = 0; i < kData; ++i) budget.add_stored_input(hashes.next(), kBytes);
  }
  EXPECT_NEAR(static_cast<double>(mebibytes_left(budget)), 8 + (4.0 * kData * kBytes / kMebibyte),
              40);
}

TEST(RequestBudget, RunningRequestsShareTheMemoryOfTheProcess) {
  constexpr RequestBudget::Limits kLimits{.max_bytes = 32 * kMebibyte};
  std::optional<RequestBudget> first(std::in_place, kLimits);
  EXPECT_TRUE(first->take_bytes(24 * kMebibyte));
  RequestBudget second(kLimits);
  EXPECT_FALSE(second.take_bytes(24 * kMebibyte));
  EXPECT_TRUE(second.status().message().contains("Try again"));
  first.reset();
  RequestBudget third(kLimits);
  EXPECT_EQ(mebibytes_left(third), 32U);
}

TEST(RequestBudget, NothingIsRefusedOutsideOfARequest) {
  RequestBudget budget(kSmallLimits);
  {
    const RequestBudget::Scope scope(&budget);
    EXPECT_FALSE(RequestBudget::current().take_bytes(9 * kMebibyte));
  }
  EXPECT_TRUE(RequestBudget::current().take_bytes(kMebibyte * kMebibyte));
  EXPECT_TRUE(RequestBudget::current().take_steps(kMebibyte * kMebibyte));
}

}  // namespace
}  // namespace syntropy
