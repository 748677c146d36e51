#include "tools/simulate/lossy_network.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <memory>
#include <optional>
#include <set>
#include <vector>

namespace syntropy {
namespace {

constexpr int kSentMessages = 2000;

// Sends the numbers from 0 on, all at once. Returns them as they arrive.
std::vector<int> arrivals(const NetworkModel& model, uint64_t seed = 1) {
  TimeWheel<int> clock;
  SeededRandom random(seed);
  LossyNetwork<int> network(clock, random, model);
  for (int i = 0; i < kSentMessages; ++i) network.send(0, 1, i);
  std::vector<int> arrived;
  while (const std::optional<int> message = clock.take(1000)) {
    EXPECT_GE(clock.now_ms(), model.min_delay_ms);
    EXPECT_LE(clock.now_ms(), model.max_delay_ms);
    arrived.push_back(*message);
  }
  return arrived;
}

TEST(LossyNetwork, AFixedDelayKeepsTheOrderAndOthersReorder) {
  const std::vector<int> fixed = arrivals({.min_delay_ms = 7, .max_delay_ms = 7});
  EXPECT_EQ(fixed.size(), size_t{kSentMessages});
  EXPECT_TRUE(std::ranges::is_sorted(fixed));
  std::vector<int> varied = arrivals({.min_delay_ms = 5, .max_delay_ms = 9});
  EXPECT_NE(varied, fixed);
  std::ranges::sort(varied);
  EXPECT_EQ(varied, fixed);
}

TEST(LossyNetwork, LosesAndDuplicatesAsOftenAsTheModelSays) {
  EXPECT_NEAR(static_cast<double>(arrivals({.loss = 0.25}).size()), kSentMessages * 0.75, 80);
  EXPECT_TRUE(arrivals({.loss = 1, .duplication = 1}).empty());
  const std::vector<int> arrived = arrivals({.duplication = 0.25});
  EXPECT_NEAR(static_cast<double>(arrived.size()), kSentMessages * 1.25, 80);
  EXPECT_EQ(std::set<int>(arrived.begin(), arrived.end()).size(), size_t{kSentMessages});
}

TEST(LossyNetwork, TheSameSeedGivesTheSameArrivals) {
  const NetworkModel model = {.loss = 0.1, .duplication = 0.1};
  EXPECT_EQ(arrivals(model, 1), arrivals(model, 1));
  EXPECT_NE(arrivals(model, 1), arrivals(model, 2));
}

TEST(LossyNetwork, CutsAddUpHaveADirectionAndEndWithHealing) {
  TimeWheel<std::unique_ptr<int>> clock;  // events that can't be copied
  SeededRandom random(1);
  LossyNetwork<std::unique_ptr<int>> network(clock, random, {});
  network.cut(0, 1);
  network.cut([](size_t, size_t to) { return to == 2; });
  EXPECT_FALSE(network.send(0, 1, nullptr));
  EXPECT_FALSE(network.send(1, 2, nullptr));
  EXPECT_TRUE(clock.empty());
  EXPECT_TRUE(network.send(1, 0, nullptr));
  EXPECT_TRUE(network.send(2, 1, nullptr));
  network.heal();
  EXPECT_TRUE(network.send(0, 1, nullptr));
  EXPECT_TRUE(network.send(1, 2, nullptr));
  EXPECT_EQ(clock.size(), 4u);
}

}  // namespace
}  // namespace syntropy
