// Some seeds of the simulation of sites. `tools/test --seeds N --sites` runs more.
#include "tests/sites/site_simulation.h"

#include <gtest/gtest.h>
#include <spdlog/spdlog.h>

#include <filesystem>
#include <fstream>
#include <sstream>
#include <utility>

namespace syntropy::testing {
namespace {

TEST(SiteSimulationTest, NothingIsLostNothingComesBackAndAllSitesEndEqual) {
  constexpr uint64_t kSeeds = 42;
  spdlog::set_level(spdlog::level::off);
  SiteFigures sum;
  for (uint64_t seed = 1; seed <= kSeeds; ++seed) {
    SiteSimulation simulation({.seed = seed});
    ASSERT_EQ(simulation.run(), "") << "replay: simulate_sites --seed " << seed;
    sum.add(simulation.figures());
  }
  for (const uint64_t count :
       {sum.durable, sum.checked, sum.awaited, sum.failovers, sum.moves, sum.joins, sum.retirements,
        sum.old_copies, sum.lost_disks, sum.rescopes, sum.rotations, sum.long_writes,
        sum.spilled_bytes, sum.early_writes})
    EXPECT_GT(count, 0U);
}

TEST(SiteSimulationTest, SoItIsIfTheFounderWasStandalone) {
  constexpr uint64_t kSeeds = 5;
  spdlog::set_level(spdlog::level::off);
  for (uint64_t seed = 1; seed <= kSeeds; ++seed) {
    ASSERT_EQ(SiteSimulation({.seed = seed, .was_standalone = true}).run(), "")
        << "replay: simulate_sites --was-standalone --seed " << seed;
  }
}

// The witness votes for no node that lacks what it has seen, so the shard waits for `syntropy cluster recover`.
TEST(SiteSimulationTest, AShardThatLosesItsOnlyCurrentDiskIsRecovered) {
  constexpr uint64_t kMaxSeeds = 40;
  spdlog::set_level(spdlog::level::off);
  for (uint64_t seed = 1; seed <= kMaxSeeds; ++seed) {
    SiteSimulation simulation({.seed = seed, .loses_only_copy = true});
    ASSERT_EQ(simulation.run(), "") << "replay: simulate_sites --lose-only-copy --seed " << seed;
    if (simulation.figures().excuses[std::to_underlying(SiteExcuse::kLostWithOnlyCopy)] != 0)
      return;
  }
  FAIL() << "no shard has lost an acknowledged write";
}

TEST(SiteSimulationTest, TheManualAllowsEachExcuse) {
  for (const CitedExcuse& excuse : kSiteExcuses) {
    std::ostringstream page;
    page << std::ifstream(std::filesystem::path(SYNTROPY_SOURCE_DIR) / excuse.page).rdbuf();
    EXPECT_TRUE(page.str().contains(excuse.sentence)) << excuse.name;
  }
}

}  // namespace
}  // namespace syntropy::testing
