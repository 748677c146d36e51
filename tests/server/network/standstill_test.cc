#include "server/network/standstill.h"

#include <gtest/gtest.h>

#include <future>
#include <optional>

namespace syntropy {
namespace {

TEST(Standstill, HoldsEachThreadUntilItEnds) {
  using std::chrono::steady_clock;
  std::optional<Standstill> standstill(std::in_place);
  const std::future<void> first = std::async(std::launch::async, standstill->job());
  EXPECT_TRUE(standstill->await(steady_clock::now() + std::chrono::minutes(1)));
  const std::function<void()> late = standstill->job();
  EXPECT_FALSE(standstill->await(steady_clock::now()));
  EXPECT_EQ(first.wait_for(std::chrono::milliseconds(10)), std::future_status::timeout);
  standstill.reset();
  first.wait();
  late();
}

}  // namespace
}  // namespace syntropy
