#include "membership/machines/planner.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <set>
#include <string>

#include "membership/machines/forecast.h"
#include "storage/base/random.h"
#include "storage/base/slot.h"
#include "tests/support/soak.h"

namespace syntropy {
namespace {

class MachinePlanner : public ::testing::Test {
 protected:
  using Kind = PlacementStep::Kind;
  using Obstacle = PlacementPlan::Obstacle;
  using State = MachineLayout::State;
  static constexpr uint64_t kDataBytes = uint64_t{kSlotCount} * 1000;

  // One machine has the only node, as after the founding.
  void found(size_t machines, uint64_t seed = 1, size_t zones = 0, size_t shards = 1) {
    random_ = SeededRandom(seed);
    zones_ = zones;
    layout_ = {};
    layout_.shards_per_machine = shards;
    for (size_t i = 0; i < machines; ++i) join();
    const NodeId first = NodeId::random(random_);
    const NodeFact fact{.holds_slots = true, .store_bytes = kDataBytes};
    layout_.shards = {{first, {{.id = first, .fact = fact}}, SlotRanges::all()}};
    settle();
  }

  MachineLayout::Machine& join() {
    const std::string zone = zones_ == 0 ? "" : std::to_string(joined_++ % zones_);
    return layout_.machines.emplace_back(NodeId::random(random_), "host:1", zone);
  }

  void silence(size_t machine, State state) {
    layout_.machines[machine].state = state;
    layout_.machines[machine].silent_since = 1;
    for (MachineLayout::Shard& shard : layout_.shards) {
      for (MachineLayout::Node& node : shard.members) {
        if (node.machine != machine) continue;
        node.state = state;
        node.silent_since = 1;
      }
      if (shard.primary().silent_since) std::swap(shard.members[0], shard.members[1]);
    }
  }

  // Returns the bytes that the steps have copied.
  uint64_t settle() {
    uint64_t copied = 0;
    for (size_t turn = 0; turn < 100 * (layout_.shards.size() + layout_.machines.size()); ++turn) {
      const PlacementStep step = plan_placement(layout_).order();
      if (!step) return copied;
      const MachineLayout::Shard* const shard = layout_.find_shard(step.shard);
      const bool has_rows = shard != nullptr && !shard->slots.empty();
      const uint64_t slots = step.kind == Kind::kMove  ? kMachineCopies * step.slots.count()
                             : step.kind == Kind::kAdd ? shard->slots.count()
                                                       : 0;
      copied += slots * (kDataBytes / kSlotCount);
      apply_step(step, &layout_);
      if (has_rows && step.kind == Kind::kDrop) {
        EXPECT_GE(MachineLayout::count_copies(*layout_.find_shard(step.shard)), kMachineCopies);
      }
    }
    ADD_FAILURE() << "the planner goes round in circles";
    return copied;
  }

  void expect_even() {
    ASSERT_TRUE(plan_placement(layout_).is_settled());
    const size_t machines = layout_.machines.size();
    ASSERT_EQ(layout_.shards.size(), machines * layout_.shards_per_machine);
    std::set<std::string> all_zones;
    for (const MachineLayout::Machine& machine : layout_.machines) all_zones.insert(machine.zone);
    const double share = double{kSlotCount} / static_cast<double>(layout_.shards.size());
    for (const MachineLayout::Shard& shard : layout_.shards) {
      std::set<std::string> zones;
      for (const MachineLayout::Node& node : shard.members)
        zones.insert(layout_.machines[node.machine].zone);
      EXPECT_EQ(shard.members.size(), kMachineCopies);
      EXPECT_EQ(MachineLayout::count_copies(shard), kMachineCopies);
      EXPECT_EQ(zones.size(), std::min(all_zones.size(), kMachineCopies));
      EXPECT_NEAR(shard.slots.count(), share, share / 50 + 1);
    }
    if (zones_ != 0) return;  // a small zone has more than its share
    EXPECT_EQ(layout_.count_primaries(), std::vector(machines, layout_.shards_per_machine));
    EXPECT_EQ(layout_.count_members(), std::vector(machines, 3 * layout_.shards_per_machine));
  }

  SeededRandom random_{1};
  MachineLayout layout_;
  size_t zones_ = 0;
  size_t joined_ = 0;
};

TEST_F(MachinePlanner, SettlesEvenlyAfterAnyJoinLossAndRemoval) {
  for (uint64_t seed = 1; seed <= testing::quick_share(300) && !HasFailure(); ++seed) {
    SCOPED_TRACE(seed);
    found(3, seed, seed % 5, 1 + seed % 3);
    for (int change = 0; change < 15 && !HasFailure(); ++change) {
      expect_even();
      const size_t machine = random_.below(layout_.machines.size());
      if (layout_.machines.size() == 3 || random_.one_in(2)) {
        join();
      } else if (random_.one_in(2)) {
        silence(machine, State::kLost);
      } else {
        layout_.machines[machine].is_leaving = true;
      }
      settle();
    }
  }
}

TEST_F(MachinePlanner, AJoinOfTwoHundredMachinesCopiesLittle) {
  found(3);
  uint64_t copied = 0;
  while (layout_.machines.size() < 201) {
    join();
    copied = settle();
  }
  expect_even();
  const double shares = static_cast<double>(copied) / (kMachineCopies * kDataBytes / 201.0);
  RecordProperty("shares", std::to_string(shares));
  EXPECT_LE(shares, 2);
}

TEST_F(MachinePlanner, ASilentMachineKeepsItsCopiesAndStopsAllBalancing) {
  found(4);
  join();
  silence(0, State::kSilent);
  EXPECT_FALSE(plan_placement(layout_).step);
  EXPECT_EQ(plan_placement(layout_).obstacle, Obstacle::kSilentMember);
}

TEST_F(MachinePlanner, ThreeMachinesKeepTheMembersOfALostOne) {
  found(3);
  silence(2, State::kLost);
  settle();
  EXPECT_EQ(layout_.count_members(), (std::vector<size_t>{3, 3, 3}));
  EXPECT_EQ(plan_placement(layout_).obstacle, Obstacle::kTooFewMachines);
}

TEST_F(MachinePlanner, AMemberStaysUntilItsSuccessorIsComplete) {
  found(4);
  silence(3, State::kLost);
  while (plan_placement(layout_).step.kind != Kind::kDrop)
    apply_step(plan_placement(layout_).step, &layout_);
  for (MachineLayout::Shard& shard : layout_.shards) {
    if (shard.members.size() > kMachineCopies) shard.members.back().fact.counts = false;
  }
  EXPECT_EQ(plan_placement(layout_).step.kind, Kind::kAwait);
}

TEST_F(MachinePlanner, NoStepFillsADisk) {
  found(3);
  MachineLayout::Machine& small = join();
  small.disk_bytes = kDataBytes;
  small.used_bytes = kDataBytes / 2;
  settle();
  EXPECT_EQ(plan_placement(layout_).obstacle, Obstacle::kNoRoom);
  EXPECT_LE(layout_.machines[3].used_bytes, kDataBytes / 100 * kMaxDiskPercent);
  layout_.machines[3].disk_bytes *= 2;
  settle();
  expect_even();
}

TEST_F(MachinePlanner, SlotsWaitUntilTheArchiverHasReachedTheNewShard) {
  found(3);
  for (MachineLayout::Shard& shard : layout_.shards) {
    for (MachineLayout::Node& node : shard.members) node.fact.is_archived = true;
  }
  join();
  settle();
  const PlacementPlan plan = plan_placement(layout_);
  EXPECT_EQ(plan.step.kind, Kind::kMove);
  EXPECT_EQ(plan.obstacle, Obstacle::kArchiver);
}

TEST_F(MachinePlanner, APauseStopsAllStepsAndTheForecastStillListsThem) {
  found(3);
  join();
  layout_.paused_by = 0;
  EXPECT_FALSE(plan_placement(layout_).step);
  const PlacementForecast forecast = forecast_placement(layout_, 100);
  EXPECT_FALSE(forecast.has_more);
  EXPECT_TRUE(forecast_placement(layout_, forecast.steps.size() - 1).has_more);
  layout_ = forecast.end;
  expect_even();
}

TEST(MachineFacts, ReadBackAndNoPartOfOneIsTaken) {
  SeededRandom random(1);
  const auto id = [&random] { return NodeId::random(random); };
  const PlacementStep order{PlacementStep::Kind::kMove, id(), id(), id(), id(), SlotRanges::all()};
  const FrontFact front{true, true, false, true, 3, 4, 5, 6, 7, 8, {id(), id()}, order};
  const NodeFact node{true, false, true, 2, 3, id(), SlotRanges::all(), "no majority"};
  const auto read = [](const std::string& bytes) {
    MemberRecord member;
    member.entries.push_back(
        {.key = EntryKey::kMachine, .value = std::make_shared<std::string>(bytes)});
    return machine_fact_of(member);
  };
  for (const MachineFact& fact : {MachineFact{front}, MachineFact{{}, id(), node}}) {
    const std::string bytes = encode(fact);
    EXPECT_EQ(read(bytes), fact);
    for (size_t size = 0; size < bytes.size(); ++size) EXPECT_FALSE(read(bytes.substr(0, size)));
  }
}

}  // namespace
}  // namespace syntropy
