// Rates of slots, and rebalancing by them.
#include <gtest/gtest.h>

#include "server/cluster/cluster_plan.h"
#include "server/services/health/slot_rates.h"
#include "storage/base/random.h"

namespace syntropy {
namespace {

using Words = std::vector<std::string>;

std::vector<ClusterMember> even_primaries() {
  std::vector<ClusterMember> members;
  for (const SlotRange range : {SlotRange{0, 5460}, {5461, 10922}, {10923, 16383}}) {
    ClusterMember member;
    member.id = member.host = std::to_string(members.size());
    member.slots = {range};
    members.push_back(member);
  }
  return members;
}

TEST(SlotRates, DependOnRecentTrafficAlone) {
  SlotRates rates;
  for (uint64_t s = 1; s <= 2000; ++s) {
    rates.sample(s * 1000, [s] {
      return std::vector<SlotRates::Counter>{
          {true, s * 100},
          {s > 1990, s > 1990 ? (s - 1990) * 100 : 0},  // just promoted
          {true, s * 100 + 1'000'000},                  // a burst long ago
          {true, (s > 1950 ? s - 1950 : s) * 100},      // CONFIG RESETSTAT
      };
    });
  }
  for (uint16_t slot = 0; slot < 4; ++slot)
    EXPECT_NEAR(rates.rate(slot).bytes_per_s, 100, 0.1) << slot;
  EXPECT_EQ(rates.rate(1).observed_s, 10);
}

TEST(TrafficPlan, ScatteredLoadMovesInFewRanges) {
  for (uint64_t seed = 1; seed <= 50; ++seed) {
    SeededRandom random(seed);
    std::vector<double> loads(kSlotCount);
    for (int key = 0; key < 3000; ++key)
      loads[random.below(key % 2 == 0 ? 5461 : kSlotCount)] += 1e6 / (key + 20);
    std::vector<ClusterMember> members = even_primaries();
    const auto moves = plan_rebalance_of(loads, members, {}, 2);
    for (const PlannedMove& move : *moves) {
      members[std::stoul(move.from)].slots.remove(move.slots);
      members[std::stoul(move.to)].slots.add(move.slots);
    }
    size_t ranges = 0;
    for (const ClusterMember& member : members) ranges += member.slots.ranges().size();
    EXPECT_LE(ranges, 9u) << seed;
    EXPECT_TRUE(plan_rebalance_of(loads, members, {}, 2)->empty()) << seed;
  }
}

TEST(TrafficPlan, UsesRatesUnlessAPrimaryIsNew) {
  std::string observed = "40";  // by the last primary
  const AskMember ask = [&](const ClusterMember& member, const Words& words) -> Result<Words> {
    EXPECT_EQ(words.back(), "RECENT");
    const std::string seconds = member.id == "2" ? observed : "900";
    return Words{member.id, "network-bytes-in", "9",    "network-bytes-per-hour",
                 "5",       "observed-seconds", seconds};
  };
  const auto gather = [&] { return gather_slot_loads(even_primaries(), SlotLoad::kTraffic, ask); };
  EXPECT_EQ(gather()->at(0), 5);
  observed = "3";
  EXPECT_TRUE(gather().status().message().ends_with("try again in 27 s"));
}

}  // namespace

}  // namespace syntropy
