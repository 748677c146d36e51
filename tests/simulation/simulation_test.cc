// Seeds of the simulation of whole clusters; and that it finds what is broken on purpose.
#include "tests/simulation/simulation.h"

#include <gtest/gtest.h>
#include <spdlog/spdlog.h>

#include <cstdio>
#include <cstdlib>
#include <string>

#include "tests/support/soak.h"

namespace syntropy::testing {
namespace {

constexpr uint64_t kSeeds = 40;  // tools/test --seeds runs more
constexpr uint64_t kMutantSeeds = 200;

class ClusterSimulation : public ::testing::Test {
 protected:
  static void SetUpTestSuite() { spdlog::set_level(spdlog::level::off); }
};

// SYNTROPY_SEED=n runs that seed alone.
TEST_F(ClusterSimulation, NothingIsLostNothingComesBackAndAllEndEqual) {
  const char* only = std::getenv("SYNTROPY_SEED");
  const uint64_t first = only != nullptr ? std::strtoull(only, nullptr, 10) : 1;
  const uint64_t last = only != nullptr ? first : quick_share(kSeeds);
  SimulationFigures sum;
  for (uint64_t seed = first; seed <= last; ++seed) {
    Simulation simulation({.seed = seed, .trace = only != nullptr});
    ASSERT_EQ(simulation.run(), "") << "replay: SYNTROPY_SEED=" << seed;
    sum.writes += simulation.figures().writes;
    sum.acknowledged += simulation.figures().acknowledged;
    sum.guaranteed += simulation.figures().guaranteed;
    sum.events += simulation.figures().events;
    sum.compared += simulation.figures().compared;
    sum.purged += simulation.figures().purged;
    sum.absent += simulation.figures().absent;
    sum.set_aside += simulation.figures().set_aside;
    sum.flushes += simulation.figures().flushes;
  }
  std::printf("%llu seeds: %llu writes, %llu acknowledged, %llu by several nodes, %llu troubles\n",
              static_cast<unsigned long long>(last - first + 1),
              static_cast<unsigned long long>(sum.writes),
              static_cast<unsigned long long>(sum.acknowledged),
              static_cast<unsigned long long>(sum.guaranteed),
              static_cast<unsigned long long>(sum.events));
  EXPECT_GT(sum.acknowledged, 0u);
  EXPECT_GT(sum.guaranteed, 0u);
  EXPECT_GT(sum.compared, 0u);
  EXPECT_GT(sum.purged, 0u);
  EXPECT_GT(sum.absent, 0u) << "healthy shards pay for deletions of what isn't there";
  EXPECT_GT(sum.flushes, 0u);
  EXPECT_GT(sum.set_aside, 0u);
}

// In this seed, the winner is cut off at once. Its sibling then asks for votes, and gives up.
TEST_F(ClusterSimulation, APrimaryDoesNotServeAfterAWinnerThatNobodyHasHeard) {
  EXPECT_EQ(Simulation({.seed = 10886}).run(), "") << "replay: simulate_cluster --seed 10886";
}

TEST_F(ClusterSimulation, LongWritesStayWhole) {
  for (uint64_t seed = 1; seed <= quick_share(8); ++seed) {
    Simulation simulation({.seed = seed, .long_writes = true});
    ASSERT_EQ(simulation.run(), "") << "replay: simulate_cluster --long-writes --seed " << seed;
  }
}

TEST_F(ClusterSimulation, LongRowsChangeInPlace) {
  uint64_t chained = 0;
  for (uint64_t seed = 1; seed <= quick_share(6); ++seed) {
    Simulation simulation({.seed = seed, .long_rows = true});
    ASSERT_EQ(simulation.run(), "") << "replay: simulate_cluster --long-rows --seed " << seed;
    chained += simulation.figures().chained;
  }
  EXPECT_GT(chained, 0u);
}

TEST_F(ClusterSimulation, ReplicasHaveTheBasesOfAllPatches) {
  for (uint64_t seed = 1; seed <= quick_share(12); ++seed) {
    const bool strict = seed % 4 == 0;
    Simulation simulation({.seed = seed, .patches = true, .strict = strict});
    ASSERT_EQ(simulation.run(), "")
        << "replay: simulate_cluster --patches " << (strict ? "--strict " : "") << "--seed " << seed;
  }
}

TEST_F(ClusterSimulation, ShardsElectByThemselves) {
  uint64_t ordered = 0;
  for (uint64_t seed = 1; seed <= quick_share(12); ++seed) {
    Simulation simulation({.seed = seed, .few_primaries = true});
    ASSERT_EQ(simulation.run(), "") << "replay: simulate_cluster --few-primaries --seed " << seed;
    ordered += simulation.figures().ordered;
  }
  EXPECT_GT(ordered, 0u);
}

TEST_F(ClusterSimulation, StrictShardsAreLinearizable) {
  uint64_t linearized = 0;
  for (uint64_t seed = 1; seed <= quick_share(15); ++seed) {
    Simulation simulation({.seed = seed, .strict = true});
    ASSERT_EQ(simulation.run(), "") << "replay: simulate_cluster --strict --seed " << seed;
    linearized += simulation.figures().linearized;
  }
  EXPECT_GT(linearized, 0u);
}

TEST_F(ClusterSimulation, ReplicaSetsFormAndHeal) {
  for (uint64_t seed = 1; seed <= quick_share(20); ++seed) {
    ASSERT_EQ(Simulation(as_replica_set({.seed = seed})).run(), "")
        << "replay: simulate_cluster --set --seed " << seed;
  }
}

TEST_F(ClusterSimulation, ValuesOfAStandaloneNodeGoOnInItsReplicaSet) {
  for (uint64_t seed = 1; seed <= quick_share(8); ++seed) {
    ASSERT_EQ(Simulation(as_replica_set({.seed = seed, .was_standalone = true})).run(), "")
        << "replay: simulate_cluster --was-standalone --seed " << seed;
  }
}

TEST_F(ClusterSimulation, SameSeedGivesTheSameTrace) {
  Simulation a({.seed = 7, .trouble_ms = 5000});
  Simulation b({.seed = 7, .trouble_ms = 5000});
  EXPECT_EQ(a.run(), b.run());
  EXPECT_EQ(a.figures().trace_hash, b.figures().trace_hash);
  EXPECT_EQ(a.figures().writes, b.figures().writes);
  Simulation c({.seed = 8, .trouble_ms = 5000});
  (void)c.run();
  EXPECT_NE(a.figures().trace_hash, c.figures().trace_hash);
}

struct Mutant {
  const char* name;
  const char* breaks;  // what the violation says that it must lead to
  WorldFault world = WorldFault::kNone;
  uint64_t found_by = 1;  // where it was found last: tried first, as it saves most of the time
};

class ClusterMutant : public ::testing::TestWithParam<Mutant> {
 protected:
  static void SetUpTestSuite() { spdlog::set_level(spdlog::level::off); }
};

TEST_P(ClusterMutant, IsFoundWithin200Seeds) {
  for (uint64_t tried = 0; tried <= kMutantSeeds; ++tried) {
    const uint64_t seed = tried == 0 ? GetParam().found_by : tried;
    Simulation simulation(
        {.seed = seed, .only = GetParam().breaks, .world_fault = GetParam().world});
    const std::string violation = simulation.run();
    if (violation.empty()) continue;
    std::printf("seed %llu, %s\n", static_cast<unsigned long long>(seed), violation.c_str());
    return;
  }
  FAIL() << "not found";
}

constexpr Mutant kMutants[] = {
    {.name = "SyncsLie", .breaks = "as synced", .world = WorldFault::kSyncsLie, .found_by = 39},
    {.name = "NoLinger",
     .breaks = "without an owner, which had one",
     .world = WorldFault::kNoLinger,
     .found_by = 18},
    {.name = "HearsOfAllAtOnce",
     .breaks = "deleted key is back",
     .world = WorldFault::kAllHeard,
     .found_by = 3},
    {.name = "PurgesTombstones", .breaks = "other rows", .world = WorldFault::kPurge},
};

INSTANTIATE_TEST_SUITE_P(All, ClusterMutant, ::testing::ValuesIn(kMutants),
                         [](const auto& mutant) { return std::string(mutant.param.name); });

}  // namespace
}  // namespace syntropy::testing
