// simulate_cluster: runs seeds of the simulation. kUsage says how.
//
// Ends with 1 at the first violation, whose seed it prints. Progress goes to standard error.
#include <spdlog/spdlog.h>

#include <array>
#include <charconv>
#include <chrono>
#include <cstdio>
#include <optional>
#include <string>
#include <string_view>

#include "tests/simulation/machines/machine_simulation.h"
#include "tests/simulation/simulation.h"

namespace syntropy::testing {
namespace {

constexpr const char* kUsage =
    R"(usage: simulate_cluster [--seed N [--key KEY] | --seeds N [--from N]] [FLAG...]
  --seed N       one seed, with a trace of what happens; --key adds what the nodes have of a key
  --seeds N      so many seeds; --keep-going goes on after a violation
Each seed draws its own mix. These flags narrow it:
  --set, --cluster, --few-primaries    the layout; few primaries can't elect, so their shards do
  --machines                           machines that place their own shards; no other flag narrows that
  --shard-size N                       each shard has so many nodes, from 1 to 5; a set has at least 2
  --witness, --was-standalone          a set with a witness, or whose first member has older values
  --long-writes, --long-rows, --patches   clients that write through spools, in place, or as patches
  --feeds                                 feeds record all changes
  --early-replies, --flushes           some clients have write-acks 1; some flush their shard
  --moves, --disks                     slots move all the time; writes and syncs fail often
  --troubles A,B                       only these of: %s
A run of %llu seeds or more that is not narrowed fails unless it reaches every rare state.
)";

constexpr uint64_t kSeedsPerReport = 500;
constexpr uint64_t kSeedsForRareStates = 500;

struct Arguments {
  uint64_t from = 1;
  uint64_t seeds = 20;
  bool one = false;
  bool keep_going = false;
  Narrowing narrowing;
  std::string key;
};

bool parse_flag(std::string_view word, Arguments* arguments) {
  Narrowing& narrowing = arguments->narrowing;
  const std::pair<std::string_view, bool*> flags[] = {
      {"--keep-going", &arguments->keep_going},
      {"--witness", &narrowing.witness},
      {"--was-standalone", &narrowing.was_standalone},
      {"--long-writes", &narrowing.long_writes},
      {"--long-rows", &narrowing.long_rows},
      {"--patches", &narrowing.patches},
      {"--feeds", &narrowing.feeds},
      {"--early-replies", &narrowing.early_replies},
      {"--flushes", &narrowing.flushes},
      {"--machines", &narrowing.machines},
      {"--moves", &narrowing.moves},
      {"--disks", &narrowing.disks}};
  for (const auto& [name, flag] : flags) {
    if (word == name) return *flag = true;
  }
  if (word == "--set") {
    narrowing.layout = Layout::kSet;
  } else if (word == "--cluster") {
    narrowing.layout = Layout::kCluster;
  } else if (word == "--few-primaries") {
    narrowing.layout = Layout::kFewPrimaries;
  } else {
    return false;
  }
  return true;
}

bool parse_troubles(std::string_view names, std::vector<Trouble>* troubles) {
  while (true) {
    const size_t comma = names.find(',');
    const std::optional<Trouble> trouble = parse_trouble(names.substr(0, comma));
    if (!trouble) return false;
    troubles->push_back(*trouble);
    if (comma == std::string_view::npos) return true;
    names.remove_prefix(comma + 1);
  }
}

bool parse_number(std::string_view text, uint64_t* number) {
  const auto [end, error] = std::from_chars(text.begin(), text.end(), *number);
  return error == std::errc() && end == text.end();
}

bool parse_option(std::string_view word, std::string_view value, Arguments* arguments) {
  if (word == "--troubles") return parse_troubles(value, &arguments->narrowing.troubles);
  if (word == "--seeds") return parse_number(value, &arguments->seeds);
  if (word == "--shard-size") {
    uint64_t size = 0;
    if (!parse_number(value, &size) || size == 0 || size > kMaxShardSize) return false;
    arguments->narrowing.shard_size = size;
    return true;
  }
  if (word == "--from") return parse_number(value, &arguments->from);
  if (word == "--seed") {
    arguments->seeds = 1;
    arguments->one = true;
    return parse_number(value, &arguments->from);
  }
  if (word == "--key") arguments->key = value;
  return word == "--key";
}

bool parse(int count, char** words, Arguments* arguments) {
  for (int i = 1; i < count; ++i) {
    const char* const word = words[i];
    if (parse_flag(word, arguments)) continue;
    const char* const value = ++i < count ? words[i] : "";
    if (parse_option(word, value, arguments)) continue;
    std::fprintf(stderr, "simulate_cluster: can't use '%s %s'\n", word, value);
    return false;
  }
  return true;
}

void add(const SimulationFigures& figures, SimulationFigures* sum) {
  using Figures = SimulationFigures;
  for (const auto count :
       {&Figures::writes, &Figures::acknowledged, &Figures::unchanged, &Figures::early, &Figures::linearized, &Figures::refused, &Figures::events, &Figures::compared, &Figures::flushes,
        &Figures::moves, &Figures::moved, &Figures::trace_hash}) {
    sum->*count += figures.*count;
  }
  sum->rest_ms = std::max(sum->rest_ms, figures.rest_ms);
}

// Returns how many no seed has reached.
size_t print_rare_states(const std::array<uint64_t, kRareStateCount>& seeds) {
  std::printf("seeds that have reached each rare state:\n");
  for (size_t state = 0; state < kRareStateCount; ++state) {
    std::printf("%7llu  %s\n", static_cast<unsigned long long>(seeds[state]),
                std::string(describe(static_cast<RareState>(state))).c_str());
  }
  return static_cast<size_t>(std::ranges::count(seeds, 0));
}

void print_excuses(const std::array<uint64_t, kExcuseCount>& seeds) {
  std::printf("seeds that have needed each excuse of docs/guarantees.md:\n");
  for (size_t excuse = 0; excuse < kExcuseCount; ++excuse) {
    std::printf("%7llu  %s\n", static_cast<unsigned long long>(seeds[excuse]),
                std::string(sentence_for(static_cast<Excuse>(excuse))).c_str());
  }
}

void print(uint64_t seeds, const SimulationFigures& sum, double seconds) {
  const auto number = [](uint64_t value) { return static_cast<unsigned long long>(value); };
  std::printf(
      "%llu seeds in %.1f s: %llu writes, %llu acknowledged, %llu requests changed nothing, %llu "
      "early replies, %llu replies linearized, %llu refused, %llu troubles, %llu comparisons, %llu "
      "flushes, %llu of %llu moves of slots ended well, at rest after %llu ms at most; trace "
      "%016llx\n",
      number(seeds), seconds, number(sum.writes), number(sum.acknowledged), number(sum.unchanged),
      number(sum.early), number(sum.linearized), number(sum.refused), number(sum.events),
      number(sum.compared), number(sum.flushes), number(sum.moved), number(sum.moves),
      number(sum.rest_ms), number(sum.trace_hash));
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

template <class Run>
bool run_seeds(const Arguments& arguments) {
  const auto began = std::chrono::steady_clock::now();
  SimulationFigures sum;
  std::array<uint64_t, kRareStateCount> reached{};
  std::array<uint64_t, kExcuseCount> excused{};
  uint64_t violations = 0;
  uint64_t done = 0;
  for (; done < arguments.seeds && (violations == 0 || arguments.keep_going); ++done) {
    if (done != 0 && done % kSeedsPerReport == 0)
      report_progress(arguments, done, seconds_since(began));
    const uint64_t seed = arguments.from + done;
    Run simulation({.seed = seed,
                    .narrowing = arguments.narrowing,
                    .trace = arguments.one,
                    .trace_key = arguments.key});
    const std::string violation = simulation.run();
    add(simulation.figures(), &sum);
    for (size_t state = 0; state < kRareStateCount; ++state)
      reached[state] += simulation.figures().reached[state];
    for (size_t excuse = 0; excuse < kExcuseCount; ++excuse)
      excused[excuse] += simulation.figures().excuses[excuse];
    if (violation.empty()) continue;
    std::printf("seed %llu: %s\n  its mix: %s\n", static_cast<unsigned long long>(seed),
                violation.c_str(), simulation.mix().text().c_str());
    std::fflush(stdout);
    ++violations;
  }
  print(done, sum, seconds_since(began));
  if (arguments.one || arguments.narrowing.machines || done < arguments.seeds)
    return violations == 0;
  print_excuses(excused);
  const size_t missed = print_rare_states(reached);
  if (missed == 0 || done < kSeedsForRareStates || arguments.narrowing != Narrowing())
    return violations == 0;
  std::printf("no seed has reached %zu of these states, so the checks say nothing about them\n",
              missed);
  return false;
}

}  // namespace
}  // namespace syntropy::testing

int main(int count, char** words) {
  using namespace syntropy::testing;
  Arguments arguments;
  if (!parse(count, words, &arguments)) {
    std::fprintf(stderr, kUsage, trouble_names().c_str(),
                 static_cast<unsigned long long>(kSeedsForRareStates));
    return 2;
  }
  if (!arguments.one) spdlog::set_level(spdlog::level::off);
  const auto run =
      arguments.narrowing.machines ? run_seeds<MachineSimulation> : run_seeds<Simulation>;
  return run(arguments) ? 0 : 1;
}
