// Who goes next, and how much each may have done.
#include "server/network/turn_order.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <vector>

namespace syntropy {
namespace {

using ::testing::ElementsAre;
using namespace std::chrono_literals;

std::vector<int> next_tick(TurnOrder<int>& order) {
  std::vector<int> tick;
  order.begin_tick(&tick);
  return tick;
}

TEST(TurnOrderTest, WhoHadATurnGoesBehindThoseWhoHaveComeSince) {
  TurnOrder<int> order;
  order.add_again(1);
  order.add(2);
  order.add(3);
  EXPECT_THAT(next_tick(order), ElementsAre(2, 3, 1));
  EXPECT_TRUE(order.empty());
}

TEST(TurnOrderTest, WhoWasNotReachedGoesFirst) {
  TurnOrder<int> order;
  for (const int client : {1, 2, 3, 4}) order.add(client);
  std::vector<int> tick = next_tick(order);
  order.put_back(&tick, 2);
  EXPECT_THAT(tick, ElementsAre(1, 2));
  order.add_again(1);
  order.add(5);
  EXPECT_THAT(next_tick(order), ElementsAre(3, 4, 5, 1));
}

// Ten clients never have enough, and each of five hundred others asks again as soon as it is
// answered. A tick serves fifty.
TEST(TurnOrderTest, WhoAsksNeverWaitsForASecondTurnOfAnother) {
  constexpr int kGreedy = 10;
  constexpr int kClients = 510;
  TurnOrder<int> order;
  for (int client = 0; client < kClients; ++client) order.add(client);
  int turn = 0;
  std::vector<int> last(kClients, 0);  // turn of each
  for (int round = 0; round < 1000; ++round) {
    std::vector<int> tick = next_tick(order);
    order.put_back(&tick, 50);
    for (const int client : tick) {
      int& last_turn = last[static_cast<size_t>(client)];
      EXPECT_LE(++turn - last_turn, client < kGreedy ? 2 * kClients : kClients);
      last_turn = turn;
    }
    for (const int client : tick) {
      if (client < kGreedy) {
        order.add_again(client);
      } else {
        order.add(client);
      }
    }
  }
}

TEST(TickBudgetTest, AClientAloneMayHaveTheWholeTick) {
  const TickBudget::Time now{};
  const TickBudget budget(1, now);
  EXPECT_EQ(budget.share(1, now).commands, TickBudget::kCommands);
  EXPECT_EQ(budget.share(1, now).until, now + TickBudget::kTime);
}

TEST(TickBudgetTest, BesideOthersNobodyHasTheWholeTick) {
  const TickBudget::Time now{};
  EXPECT_EQ(TickBudget(2, now).share(1, now).commands, TickBudget::kMostCommands);
}

TEST(TickBudgetTest, WhatOneLeavesIsForThoseBehindIt) {
  const TickBudget::Time now{};
  TickBudget budget(8, now);
  EXPECT_EQ(budget.share(8, now).commands, TickBudget::kCommands / 8);
  budget.spend(1);
  EXPECT_EQ(budget.share(7, now + 3ms).commands, (TickBudget::kCommands - 1) / 7);
  EXPECT_EQ(budget.share(7, now + 3ms).until, now + 4ms);
}

TEST(TickBudgetTest, AShareIsWorthItsWhileHoweverManyWait) {
  const TickBudget::Time now{};
  const TickBudget budget(1'000'000, now);
  EXPECT_EQ(budget.share(1'000'000, now).commands, TickBudget::kLeastCommands);
  EXPECT_EQ(budget.share(1'000'000, now).until, now + TickBudget::kLeastTime);
}

TEST(TickBudgetTest, ATickEndsByCommandsOrByTime) {
  const TickBudget::Time now{};
  TickBudget budget(1, now);
  EXPECT_FALSE(budget.spent(now));
  EXPECT_TRUE(budget.spent(now + TickBudget::kTime));
  budget.spend(TickBudget::kCommands + 7);
  EXPECT_TRUE(budget.spent(now));
}

}  // namespace
}  // namespace syntropy
