// simulate_sites: runs seeds of the simulation of sites (site_simulation.h).
//
//   simulate_sites --seeds 2000 [--from 1] [--keep-going]
//   simulate_sites --seed 17 [--key s0]     one seed, with a trace of what happens, and of that key's rows
//   simulate_sites ... --was-standalone     the founder has values from its time as a standalone store
//   simulate_sites ... --lose-only-copy     a shard of two loses the disk of its primary while the replica is cut off
//
// Ends with 1 after a violation, whose seed it prints.
#include <fmt/format.h>
#include <spdlog/spdlog.h>

#include <cstdio>
#include <span>
#include <string>

#include "storage/row/counter.h"
#include "tests/sites/site_simulation.h"

namespace syntropy::testing {
namespace {

struct SiteRuns {
  SiteSimulationOptions first;
  uint64_t seeds = 20;
  bool keeps_going = false;
};

bool parse_runs(std::span<char*> words, SiteRuns* runs) {
  for (size_t i = 0; i < words.size(); ++i) {
    const std::string word = words[i];
    if (word == "--keep-going" || word == "--was-standalone") {
      (word == "--keep-going" ? runs->keeps_going : runs->first.was_standalone) = true;
      continue;
    }
    if (word == "--lose-only-copy") {
      runs->first.loses_only_copy = true;
      continue;
    }
    if (++i == words.size()) return false;
    const auto number = static_cast<uint64_t>(parse_integer(words[i]).value_or(0));
    if (word == "--key") {
      runs->first.trace_key = words[i];
    } else if (word == "--seeds") {
      runs->seeds = number;
    } else if (word == "--from" || word == "--seed") {
      runs->first.seed = number;
      runs->first.trace = word == "--seed";
    } else {
      return false;
    }
  }
  if (runs->first.trace) runs->seeds = 1;
  return true;
}

int run_seeds(const SiteRuns& runs) {
  constexpr uint64_t kSeedsPerReport = 500;
  spdlog::set_level(runs.first.trace ? spdlog::level::info : spdlog::level::off);
  spdlog::set_pattern("           %v");
  SiteFigures sum;
  uint64_t done = 0;
  uint64_t violations = 0;
  for (SiteSimulationOptions options = runs.first; done < runs.seeds; ++options.seed) {
    SiteSimulation simulation(options);
    const std::string violation = simulation.run();
    sum.add(simulation.figures());
    if (++done % kSeedsPerReport == 0)
      fmt::print(stderr, "{} of {} seeds are done\n", done, runs.seeds);
    if (violation.empty()) continue;
    fmt::print("seed {}: {}\n", options.seed, violation);
    (void)std::fflush(stdout);
    ++violations;
    if (!runs.keeps_going) break;
  }
  fmt::print(
      "{} seeds, {} violations: {} writes, {} of them durable, {} long ones, {} reads checked, {} "
      "waits\n",
      done, violations, sum.writes, sum.durable, sum.long_writes, sum.checked, sum.awaited);
  fmt::print(
      "{} troubles: {} planned failovers, {} slot moves, {} late joins, {} retirements, {} old "
      "copies, "
      "{} lost disks, {} recoveries, {} changes of prefixes, {} rotations; {} bytes of log went to "
      "disk\n",
      sum.troubles, sum.failovers, sum.moves, sum.joins, sum.retirements, sum.old_copies,
      sum.lost_disks, sum.recoveries, sum.rescopes, sum.rotations, sum.spilled_bytes);
  for (size_t i = 0; i < kSiteExcuses.size(); ++i)
    fmt::print("excuse '{}': {} seeds\n", kSiteExcuses[i].name, sum.excuses[i]);
  return violations == 0 ? 0 : 1;
}

}  // namespace
}  // namespace syntropy::testing

int main(int count, char** words) {
  syntropy::testing::SiteRuns runs;
  if (parse_runs(std::span(words, static_cast<size_t>(count)).subspan(1), &runs))
    return run_seeds(runs);
  fmt::print(stderr,
             "usage: simulate_sites [--seed N [--key KEY] | --seeds N [--from N] [--keep-going]]"
             " [--was-standalone] [--lose-only-copy]\n");
  return 2;
}
