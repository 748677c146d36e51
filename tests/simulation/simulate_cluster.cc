// simulate_cluster: runs seeds of the simulation.
//
//   simulate_cluster --seed 17            one seed, with a trace of what happens
//   simulate_cluster --seed 17 --key k0   and of what the nodes have of that key
//   simulate_cluster --seeds 2000 [--from 1]
//   simulate_cluster ... --moves --disks  slots move all the time, disks fail in all runs
//   simulate_cluster ... --few-primaries  one or two shards, which elect by themselves
//   simulate_cluster ... --strict         cluster-consistency strict
//   simulate_cluster ... --set            replica sets of either mode, half of them with a witness
//   simulate_cluster ... --was-standalone such sets, whose first member has values from before
//
// Ends with 1 at the first violation, whose seed it prints. Progress goes to standard error.
#include <spdlog/spdlog.h>

#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <string>

#include "tests/simulation/simulation.h"

namespace {

using syntropy::testing::Simulation;
using syntropy::testing::SimulationFigures;
using syntropy::testing::SimulationOptions;

constexpr uint64_t kSeedsPerReport = 500;

struct Arguments {
  uint64_t from = 1;
  uint64_t seeds = 20;
  bool one = false;
  bool keep_going = false;
  bool moves = false;
  bool disks = false;
  bool long_writes = false;
  bool long_rows = false;
  bool patches = false;
  bool few_primaries = false;
  bool strict = false;
  bool set = false;
  bool was_standalone = false;
  std::string key;
};

bool parse(int count, char** words, Arguments* arguments) {
  for (int i = 1; i < count; ++i) {
    const std::string word = words[i];
    bool* const flag = word == "--keep-going"      ? &arguments->keep_going
                       : word == "--moves"         ? &arguments->moves
                       : word == "--disks"         ? &arguments->disks
                       : word == "--long-writes"   ? &arguments->long_writes
                       : word == "--long-rows"     ? &arguments->long_rows
                       : word == "--patches"       ? &arguments->patches
                       : word == "--few-primaries" ? &arguments->few_primaries
                       : word == "--strict"        ? &arguments->strict
                       : word == "--set"           ? &arguments->set
                       : word == "--was-standalone" ? &arguments->was_standalone
                                                   : nullptr;
    if (flag != nullptr) {
      *flag = true;
      continue;
    }
    if (i + 1 == count) return false;
    const char* const text = words[++i];
    const uint64_t value = std::strtoull(text, nullptr, 10);
    if (word == "--seed") {
      arguments->from = value;
      arguments->seeds = 1;
      arguments->one = true;
    } else if (word == "--key") {
      arguments->key = text;
    } else if (word == "--seeds") {
      arguments->seeds = value;
    } else if (word == "--from") {
      arguments->from = value;
    } else {
      return false;
    }
  }
  return true;
}

void print(uint64_t seeds, const SimulationFigures& sum, double seconds) {
  const auto number = [](uint64_t value) { return static_cast<unsigned long long>(value); };
  std::printf(
      "%llu seeds in %.1f s: %llu writes, %llu acknowledged, %llu of them by several nodes, %llu "
      "ordered by majorities, %llu replies linearized, %llu transfers set aside, %llu lost with "
      "disks, %llu refused, %llu "
      "troubles, %llu comparisons, "
      "%llu deletions purged, %llu "
      "left no row, %llu flushes, %llu of %llu moves of slots ended well, at rest after %llu ms at "
      "most; trace %016llx\n",
      number(seeds), seconds, number(sum.writes), number(sum.acknowledged), number(sum.guaranteed),
      number(sum.ordered), number(sum.linearized), number(sum.set_aside),
      number(sum.lost_with_disks), number(sum.refused), number(sum.events), number(sum.compared),
      number(sum.purged), number(sum.absent), number(sum.flushes), number(sum.moved),
      number(sum.moves), number(sum.rest_ms), number(sum.trace_hash));
}

double seconds_since(std::chrono::steady_clock::time_point start) {
  return std::chrono::duration<double>(std::chrono::steady_clock::now() - start).count();
}

void report_progress(const Arguments& arguments, uint64_t done, double seconds) {
  const double left =
      seconds / static_cast<double>(done) * static_cast<double>(arguments.seeds - done);
  std::fprintf(stderr, "%llu of %llu seeds from %llu are done, about %.0f min left\n",
               static_cast<unsigned long long>(done),
               static_cast<unsigned long long>(arguments.seeds),
               static_cast<unsigned long long>(arguments.from), left / 60);
}

}  // namespace

int main(int count, char** words) {
  Arguments arguments;
  if (!parse(count, words, &arguments)) {
    std::fprintf(
        stderr,
        "usage: simulate_cluster [--seed N [--key KEY] | --seeds N [--from N]]"
        " [--keep-going] [--moves] [--disks] [--long-writes] [--long-rows] [--few-primaries]"
        " [--patches] [--strict] [--set] [--was-standalone]\n");
    return 2;
  }
  if (!arguments.one) spdlog::set_level(spdlog::level::off);
  const auto began = std::chrono::steady_clock::now();
  SimulationFigures sum;
  uint64_t violations = 0;
  for (uint64_t i = 0; i < arguments.seeds; ++i) {
    if (i != 0 && i % kSeedsPerReport == 0) report_progress(arguments, i, seconds_since(began));
    SimulationOptions options;
    options.seed = arguments.from + i;
    options.trace = arguments.one;
    options.trace_key = arguments.key;
    options.moves = arguments.moves;
    options.disks = arguments.disks;
    options.long_writes = arguments.long_writes;
    options.long_rows = arguments.long_rows;
    options.patches = arguments.patches;
    options.few_primaries = arguments.few_primaries;
    options.strict = arguments.strict;
    options.was_standalone = arguments.was_standalone;
    const bool is_set = arguments.set || arguments.was_standalone;
    Simulation simulation(is_set ? as_replica_set(options) : options);
    const std::string violation = simulation.run();
    const SimulationFigures& figures = simulation.figures();
    sum.writes += figures.writes;
    sum.acknowledged += figures.acknowledged;
    sum.guaranteed += figures.guaranteed;
    sum.ordered += figures.ordered;
    sum.linearized += figures.linearized;
    sum.set_aside += figures.set_aside;
    sum.refused += figures.refused;
    sum.lost_with_disks += figures.lost_with_disks;
    sum.events += figures.events;
    sum.compared += figures.compared;
    sum.purged += figures.purged;
    sum.absent += figures.absent;
    sum.flushes += figures.flushes;
    sum.moves += figures.moves;
    sum.moved += figures.moved;
    sum.trace_hash += figures.trace_hash;
    sum.rest_ms = std::max(sum.rest_ms, figures.rest_ms);
    if (violation.empty()) continue;
    std::printf("seed %llu: %s\n", static_cast<unsigned long long>(options.seed),
                violation.c_str());
    std::fflush(stdout);
    ++violations;
    if (!arguments.keep_going) break;
  }
  print(arguments.seeds, sum, seconds_since(began));
  return violations == 0 ? 0 : 1;
}
