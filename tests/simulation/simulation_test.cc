// Seeds of the simulation of whole clusters; and that it finds what is broken on purpose.
#include "tests/simulation/simulation.h"

#include <gtest/gtest.h>
#include <spdlog/spdlog.h>

#include <cstdio>
#include <cstdlib>
#include <fstream>
#include <string>
#include <vector>

#include "tests/simulation/machines/machine_simulation.h"
#include "tests/support/soak.h"

namespace syntropy::testing {
namespace {

constexpr uint64_t kSeeds = 66;  // tools/test --seeds runs more
constexpr uint64_t kMutantSeeds = 200;

class ClusterSimulation : public ::testing::Test {
 protected:
  static void SetUpTestSuite() { spdlog::set_level(spdlog::level::off); }
};

bool has_reached(const SimulationFigures& figures, RareState state) {
  return figures.reached[static_cast<size_t>(state)];
}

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
    sum.linearized += simulation.figures().linearized;
    sum.events += simulation.figures().events;
    sum.compared += simulation.figures().compared;
    sum.reached |= simulation.figures().reached;
    sum.unchanged += simulation.figures().unchanged;
    sum.flushes += simulation.figures().flushes;
  }
  std::printf("%llu seeds: %llu writes, %llu acknowledged, %llu replies linearized, %llu troubles\n",
              static_cast<unsigned long long>(last - first + 1),
              static_cast<unsigned long long>(sum.writes),
              static_cast<unsigned long long>(sum.acknowledged),
              static_cast<unsigned long long>(sum.linearized),
              static_cast<unsigned long long>(sum.events));
  EXPECT_GT(sum.acknowledged, 0u);
  EXPECT_GT(sum.linearized, 0u);
  EXPECT_GT(sum.compared, 0u);
  EXPECT_TRUE(has_reached(sum, RareState::kPurge));
  EXPECT_GT(sum.unchanged, 0u) << "healthy shards pay for deletions of what isn't there";
  EXPECT_GT(sum.flushes, 0u);
}

// The sum of some figures.
SimulationFigures run_narrowed(const Narrowing& narrowing, const char* flags, uint64_t seeds) {
  SimulationFigures sum;
  for (uint64_t seed = 1; seed <= quick_share(seeds); ++seed) {
    Simulation simulation({.seed = seed, .narrowing = narrowing});
    EXPECT_EQ(simulation.run(), "") << "replay: simulate_cluster " << flags << " --seed " << seed;
    sum.linearized += simulation.figures().linearized;
    sum.reached |= simulation.figures().reached;
  }
  return sum;
}

// Runs seeds until one has reached the state, because any change of the product gives a seed another run.
void run_until_reached(RareState state, const Narrowing& narrowing, const char* flags) {
  constexpr uint64_t kMaxSeeds = 40;
  for (uint64_t seed = 1; seed <= kMaxSeeds; ++seed) {
    Simulation simulation({.seed = seed, .narrowing = narrowing});
    ASSERT_EQ(simulation.run(), "") << "replay: simulate_cluster " << flags << " --seed " << seed;
    if (has_reached(simulation.figures(), state)) return;
  }
  FAIL() << "no seed has reached " << describe(state);
}

TEST_F(ClusterSimulation, LongRowsChangeInPlace) {
  const SimulationFigures sum = run_narrowed({.long_rows = true}, "--long-rows", 6);
  EXPECT_TRUE(has_reached(sum, RareState::kPatchChain));
}

TEST_F(ClusterSimulation, ReplicasReplayPatchesAndChangesOfShape) {
  (void)run_narrowed({.patches = true}, "--patches", 12);
}

TEST_F(ClusterSimulation, ShardsElectByThemselves) {
  const Narrowing narrowing{.layout = Layout::kFewPrimaries, .shard_size = 3};
  EXPECT_GT(run_narrowed(narrowing, "--few-primaries --shard-size 3", 6).linearized, 0u);
}

TEST_F(ClusterSimulation, ShardsOfTwoFailOverAndLoseNothing) {
  run_until_reached(RareState::kPromotionByHostedWitness,
                    {.layout = Layout::kCluster, .shard_size = 2, .troubles = {Trouble::kKill}},
                    "--cluster --shard-size 2 --troubles kill");
}

TEST_F(ClusterSimulation, EarlyRepliesOfAReplacedPrimaryAreSetAside) {
  run_until_reached(RareState::kEarlyWriteSetAside,
                    {.layout = Layout::kSet,
                     .shard_size = 3,
                     .early_replies = true,
                     .troubles = {Trouble::kDieUnheard}},
                    "--set --shard-size 3 --early-replies --troubles die-unheard");
}

TEST_F(ClusterSimulation, AReplacedPrimaryCutsItsLog) {
  run_until_reached(RareState::kTruncation, {.shard_size = 3, .troubles = {Trouble::kDieUnheard}},
                    "--shard-size 3 --troubles die-unheard");
}

TEST_F(ClusterSimulation, AReplicaThatReturnsReadsOnFromTheDisk) {
  run_until_reached(RareState::kCatchUpFromDisk, {.shard_size = 3, .troubles = {Trouble::kKill}},
                    "--shard-size 3 --troubles kill");
}

TEST_F(ClusterSimulation, AReplicaIsKilledInTheMiddleOfASnapshot) {
  run_until_reached(RareState::kStartWhileInstalling, {.shard_size = 3, .troubles = {Trouble::kKill}},
                    "--shard-size 3 --troubles kill");
}

TEST_F(ClusterSimulation, AShardWithoutItsMajorityIsRecovered) {
  run_until_reached(RareState::kRecovery, {.shard_size = 3, .troubles = {Trouble::kRecover}},
                    "--shard-size 3 --troubles recover");
}

TEST_F(ClusterSimulation, FeedsAndFlushesGoWithMoves) {
  run_until_reached(RareState::kFlushDuringMove,
                    {.shard_size = 2,
                     .feeds = true,
                     .flushes = true,
                     .moves = true,
                     .troubles = {Trouble::kMoveSlots, Trouble::kMoveSlots, Trouble::kKill}},
                    "--shard-size 2 --feeds --flushes --moves --troubles move-slots,move-slots,kill");
}

TEST_F(ClusterSimulation, MachinesSettleAndLoseNothing) {
  for (uint64_t seed = 1; seed <= quick_share(12); ++seed) {
    ASSERT_EQ(MachineSimulation({.seed = seed}).run(), "")
        << "replay: simulate_cluster --machines --seed " << seed;
  }
}

// It is forgotten while it is down, so no gossip tells it that its nodes were dropped.
TEST_F(ClusterSimulation, AMachineThatWasRemovedWhileItWasDownStopsItsNodes) {
  EXPECT_EQ(MachineSimulation({.seed = 74}).run(), "");
}

TEST_F(ClusterSimulation, ANewShardIsEmptyAgainAfterAFailedMove) {
  EXPECT_EQ(MachineSimulation({.seed = 377}).run(), "");
}

// It has met the cluster through a machine that was then removed.
TEST_F(ClusterSimulation, AFrontThatNoMemberKnowsMeetsASeedAgain) {
  EXPECT_EQ(MachineSimulation({.seed = 2967}).run(), "");
}

// The target's shard has lost a member and is closed, so it refuses each attempt.
TEST_F(ClusterSimulation, ThePlannerChoosesAnewAfterAFailedMove) {
  EXPECT_EQ(MachineSimulation({.seed = 4736}).run(), "");
}

TEST_F(ClusterSimulation, AShardGoesOnIfAMachineIsLostWhileAnotherMemberIsDropped) {
  EXPECT_EQ(MachineSimulation({.seed = 7227}).run(), "");
}

TEST_F(ClusterSimulation, AShardGoesOnIfAMachineIsLostWhileItsReplicasCompare) {
  EXPECT_EQ(MachineSimulation({.seed = 7154}).run(), "");
}

TEST(SimulationMix, SeedsDrawEveryFeatureAndEveryTroubleWithoutAFlag) {
  std::string mixes;
  for (uint64_t seed = 1; seed <= 200; ++seed) mixes += draw_mix(seed, {}).text() + " \n";
  for (const char* const feature :
       {"set of 2", "set of 3", "set of 5", "shards of 2 2 2", "shards of 3 3 3", "shards of 1", "witness",
        "was standalone", "long writes", "long rows", "patches", "feeds", "early replies", "flushes"}) {
    EXPECT_NE(mixes.find(feature), std::string::npos) << feature;
  }
  for (size_t kind = 0; kind <= static_cast<size_t>(Trouble::kRepair); ++kind) {
    const std::string name(trouble_name(static_cast<Trouble>(kind)));
    EXPECT_NE(mixes.find(" " + name + " "), std::string::npos) << name;
    EXPECT_EQ(parse_trouble(name), static_cast<Trouble>(kind));
  }
}

TEST(SimulationMix, FlagForWhatASeedHasDrawnChangesNothing) {
  for (uint64_t seed = 1; seed <= 100; ++seed) {
    const Mix mix = draw_mix(seed, {});
    const Narrowing same{.layout = mix.layout,
                         .witness = mix.witness,
                         .was_standalone = mix.was_standalone,
                         .long_writes = mix.has_long_writes(),
                         .long_rows = mix.long_rows,
                         .patches = mix.patches,
.feeds = mix.feeds,
.early_replies = mix.early_replies,
.flushes = mix.flushes};
    EXPECT_EQ(draw_mix(seed, same).text(), mix.text());
  }
}

TEST(SimulationMix, EachNodeBeginsInOneShard) {
  Mix mix;
  mix.shard_sizes = {1, 3, 1, 2};
  std::vector<size_t> shards;
  for (size_t node = 0; node < mix.nodes(); ++node) shards.push_back(mix.shard_of(node));
  EXPECT_EQ(shards, (std::vector<size_t>{0, 1, 2, 3, 1, 1, 3}));
}

TEST(SimulationExcuses, EachQuotesASentenceOfTheManual) {
  std::ifstream page(SYNTROPY_SOURCE_DIR "/docs/guarantees.md");
  std::string text;
  for (std::string word; page >> word;) text += " " + word;
  for (size_t excuse = 0; excuse < kExcuseCount; ++excuse) {
    const std::string sentence(sentence_for(static_cast<Excuse>(excuse)));
    EXPECT_TRUE(sentence.ends_with('.') && text.contains(" " + sentence)) << excuse << sentence;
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
  Trouble trouble = Trouble::kKill;  // the only one in its runs
  uint64_t first_seed = 1;           // saves the time of those that are known to miss it
};

class ClusterMutant : public ::testing::TestWithParam<Mutant> {
 protected:
  static void SetUpTestSuite() { spdlog::set_level(spdlog::level::off); }
};

TEST_P(ClusterMutant, IsFoundWithin200Seeds) {
  const Narrowing narrowing{
      .layout = Layout::kCluster, .troubles = {GetParam().trouble}};
  for (uint64_t seed = GetParam().first_seed; seed <= kMutantSeeds; ++seed) {
    Simulation simulation({.seed = seed,
                           .narrowing = narrowing,
                           .only = GetParam().breaks,
                           .world_fault = GetParam().world});
    const std::string violation = simulation.run();
    if (violation.empty()) continue;
    std::printf("seed %llu, %s\n", static_cast<unsigned long long>(seed), violation.c_str());
    return;
  }
  FAIL() << "not found";
}

constexpr Mutant kMutants[] = {
    {.name = "SyncsLie",
     .breaks = "should have synced",
     .world = WorldFault::kSyncsLie,
     .trouble = Trouble::kLoseAllPower},
    {.name = "NoLinger",
     .breaks = "without an owner, which had one",
     .world = WorldFault::kNoLinger,
     .trouble = Trouble::kMoveSlots,
     .first_seed = 12},
    {.name = "SyncsLieAndWritesAreLost",
     .breaks = "an acknowledged write is lost",
     .world = WorldFault::kSyncsLie,
     .trouble = Trouble::kLoseAllPower},
    {.name = "ReplicasPurgeEarly",
     .breaks = "other rows",
     .world = WorldFault::kEarlyPurge,
     .trouble = Trouble::kKill},
};

INSTANTIATE_TEST_SUITE_P(All, ClusterMutant, ::testing::ValuesIn(kMutants),
                         [](const auto& mutant) { return std::string(mutant.param.name); });

}  // namespace
}  // namespace syntropy::testing
