#include "tests/simulation/mix.h"

#include <algorithm>
#include <initializer_list>
#include <iterator>

#include "storage/base/random.h"

namespace syntropy::testing {
namespace {

// In the order of Trouble.
constexpr std::string_view kTroubleNames[] = {
    "kill",
    "lose-power",
    "lose-all-power",
    "stop",
    "die-unheard",
    "upgrade",
    "fail-disk",
    "fill-disk",
    "reach-reserve",
    "slow-disk",
    "hang-disk",
    "freeze-disk",
    "old-disk",
    "empty-disk",
    "lost-file",
    "flip-bit",
    "cut-log",
    "partition",
    "isolate",
    "one-way",
    "bridge",
    "cut-link",
    "slow-links",
    "bad-messages",
    "fail-resolver",
    "set-clocks",
    "glitch-clock",
    "fail-over",
    "fail-over-after-long-write",
    "fail-over-to-filled",
    "forget",
    "move-slots",
    "set-slot",
    "switch-mode",
    "repair",
};
static_assert(std::size(kTroubleNames) == static_cast<size_t>(Trouble::kRepair) + 1);

constexpr TimeMs kServerReplicationTimeoutMs = 60'000;  // the default of repl-timeout

template <class T>
T one_of(Random& random, std::initializer_list<T> choices) {
  return choices.begin()[random.below(choices.size())];
}

void draw_layout(SeededRandom random, const Narrowing& narrowing, Mix* mix) {
  mix->layout = one_of(random, {Layout::kSet, Layout::kSet, Layout::kSet, Layout::kCluster,
                                Layout::kCluster, Layout::kFewPrimaries});
  if (narrowing.moves) mix->layout = Layout::kCluster;
  if (narrowing.witness || narrowing.was_standalone) mix->layout = Layout::kSet;
  mix->layout = narrowing.layout.value_or(mix->layout);
  mix->strict = narrowing.strict.value_or(random.below(12) < (mix->is_set() ? 9U : 4U));
  switch (mix->layout) {
    case Layout::kSet:
      mix->witness = random.one_in(3) || narrowing.witness;
      mix->was_standalone = random.one_in(5) || narrowing.was_standalone;
      mix->nodes = mix->witness ? 3 : one_of<size_t>(random, {3, 3, 3, 4, 5});
      return;
    case Layout::kCluster:
      mix->primaries = !mix->strict && random.one_in(4) ? 4 : 3;
      mix->nodes = mix->primaries * (mix->strict || random.one_in(3) ? 3 : 2);
      return;
    case Layout::kFewPrimaries:
      mix->primaries = 1 + random.below(2);
      mix->nodes = mix->primaries == 2 ? 6 : 3 + random.below(3);
      return;
  }
}

FormatLevel oldest_level_for(const Mix& mix) {
  if (mix.was_standalone) return FormatLevel::kPatches;  // its streams are in one row
  const bool needs_terms = mix.strict || mix.layout != Layout::kCluster;
  return needs_terms ? FormatLevel::kTerms : FormatLevel::kAllTypes;
}

void draw_formats(SeededRandom random, Mix* mix) {
  mix->formats.assign(mix->nodes, kNewestFormatLevel);
  const auto oldest = static_cast<uint64_t>(oldest_level_for(*mix));
  const auto newest = static_cast<uint64_t>(kNewestFormatLevel);
  if (oldest == newest || !random.one_in(5)) return;
  // The last release is the version that most often runs beside this one.
  const uint64_t old = random.one_in(2) ? newest - 1 : oldest + random.below(newest - oldest);
  // A simulated node goes without terms only beside another such node (SimNode::install()).
  const bool are_all_old = old < static_cast<uint64_t>(FormatLevel::kTerms);
  for (FormatLevel& level : mix->formats) {
    if (are_all_old || !random.one_in(3)) level = static_cast<FormatLevel>(old);
  }
}

void draw_settings(SeededRandom random, Mix* mix) {
  mix->node_timeout_ms = one_of<TimeMs>(random, {500, 750, 1000, 1250, 1500, 2000});
  mix->replication_timeout_ms =
      one_of(random, {4 * mix->node_timeout_ms, kServerReplicationTimeoutMs});
  mix->sync = one_of(random, {SyncPolicy::kAlways, SyncPolicy::kEverySecond});
  mix->backlog_bytes = one_of<uint64_t>(random, {4 * 1024, 32 * 1024});
  if (!random.one_in(3)) mix->row_elements = random.below(7);
}

void draw_workloads(SeededRandom random, const Narrowing& narrowing, Mix* mix) {
  mix->pause_factor = one_of<TimeMs>(random, {1, 2, 3, 4, 6});
  mix->max_value_bytes = one_of<size_t>(random, {8, 150, 150, 1200});
  mix->long_rows = random.one_in(8) || narrowing.long_rows;
  mix->patches = random.one_in(3) || narrowing.patches;
  mix->flushes = random.one_in(6) && !narrowing.moves;
  mix->quiet_shards = random.one_in(7) && mix->primaries > 1;
  if (mix->long_rows) {
    mix->row_elements = random.one_in(3) ? std::optional<size_t>(4) : std::nullopt;
    mix->backlog_bytes *= 8;
  }
  if (mix->was_standalone) mix->row_elements = 8;
  if (!random.one_in(2) && !narrowing.long_writes) return;
  // The longer kind takes eight node timeouts, so a shard that waits for its end is not live.
  const bool outlasts_failover = random.one_in(2);
  mix->long_write_elements = outlasts_failover ? 80 : 24;
  mix->spool_step_ms = outlasts_failover ? mix->node_timeout_ms / 5 : 20 + 40 * random.below(4);
}

bool can_happen(Trouble trouble, const Mix& mix) {
  if (trouble == Trouble::kUpgrade) return !mix.reads(kNewestFormatLevel);
  if (trouble == Trouble::kFailOverAfterLongWrite) return mix.has_long_writes();
  // A new owner would write flushed rows anew.
  if (trouble == Trouble::kMoveSlots) return mix.primaries > 1 && !mix.flushes;
  if (trouble == Trouble::kSetSlot) return mix.primaries > 1 && !mix.strict;
  if (trouble == Trouble::kSwitchMode) return mix.strict;
  return true;
}

void draw_troubles(SeededRandom random, const Narrowing& narrowing, Mix* mix) {
  mix->spell_percent = one_of<uint64_t>(random, {0, 0, 20, 100});
  std::vector<Trouble>& troubles = mix->troubles;
  const uint64_t percent = one_of<uint64_t>(random, {6, 12, 25, 60});
  while (troubles.empty()) {
    for (size_t kind = 0; kind < static_cast<size_t>(Trouble::kRepair); ++kind) {
      const auto trouble = static_cast<Trouble>(kind);
      if (random.below(100) < percent && can_happen(trouble, *mix)) troubles.push_back(trouble);
    }
  }
  // A switch ends the checks of linearizability, so few seeds have one.
  if (!random.one_in(3)) std::erase(troubles, Trouble::kSwitchMode);
  if (random.one_in(4) || narrowing.moves) {
    if (can_happen(Trouble::kMoveSlots, *mix))
      troubles.resize(std::min<size_t>(troubles.size(), 3));
    troubles.insert(troubles.end(), 4, Trouble::kMoveSlots);
  }
  troubles.push_back(Trouble::kUpgrade);
  if (random.one_in(2)) troubles.push_back(Trouble::kFailOverAfterLongWrite);
  if (!narrowing.troubles.empty()) troubles = narrowing.troubles;
  if (narrowing.disks) troubles.insert(troubles.end(), 2, Trouble::kFailDisk);
  std::erase_if(troubles, [mix](Trouble trouble) { return !can_happen(trouble, *mix); });
  troubles.insert(troubles.end(), 1 + troubles.size() / 8, Trouble::kRepair);
}

}  // namespace

std::string_view trouble_name(Trouble trouble) {
  return kTroubleNames[static_cast<size_t>(trouble)];
}

std::optional<Trouble> parse_trouble(std::string_view name) {
  const auto* const found = std::ranges::find(kTroubleNames, name);
  if (found == std::end(kTroubleNames)) return std::nullopt;
  return static_cast<Trouble>(found - std::begin(kTroubleNames));
}

std::string trouble_names() {
  std::string names;
  for (const std::string_view name : kTroubleNames) names.append(names.empty() ? "" : ", ") += name;
  return names;
}

bool Mix::reads(FormatLevel level) const { return std::ranges::min(formats) >= level; }

std::string Mix::text() const {
  std::string text = std::string(strict ? "strict " : "merging ") +
                     (is_set() ? "set" : "cluster of " + std::to_string(primaries) + " shards") +
                     ", " + std::to_string(nodes) + " nodes";
  const auto add = [&text](bool has, const std::string& what) {
    if (has) text += ", " + what;
  };
  add(witness, "witness");
  add(names, "names");
  add(was_standalone, "was standalone");
  add(!reads(kNewestFormatLevel),
      "format level " + std::to_string(static_cast<uint32_t>(std::ranges::min(formats))));
  text += ", node timeout " + std::to_string(node_timeout_ms) + ", repl-timeout " +
          std::to_string(replication_timeout_ms) +
          (sync == SyncPolicy::kAlways ? ", always" : ", everysec") + ", backlog " +
          std::to_string(backlog_bytes) + "; load 1/" + std::to_string(pause_factor) +
          ", values up to " + std::to_string(max_value_bytes);
  add(strict && staged_bytes, "stages " + std::to_string(staged_bytes.value_or(0)));
  add(row_elements.has_value(), "spread above " + std::to_string(row_elements.value_or(0)));
  add(has_long_writes(), "long writes of " + std::to_string(long_write_elements));
  add(long_rows, "long rows");
  add(patches, "patches");
  add(feeds, "feeds");
  add(flushes, "flushes");
  add(quiet_shards, "quiet shards");
  text += "; " + std::to_string(spell_percent) + "% spells of";
  for (const Trouble trouble : troubles) text.append(" ") += trouble_name(trouble);
  return text;
}

// Each part has its own numbers, so that a narrowing of one part leaves the others as they are.
Mix draw_mix(uint64_t seed, const Narrowing& narrowing) {
  SeededRandom seeds(~seed << 1);
  Mix mix;
  draw_layout(SeededRandom(seeds.next()), narrowing, &mix);
  draw_formats(SeededRandom(seeds.next()), &mix);
  draw_settings(SeededRandom(seeds.next()), &mix);
  draw_workloads(SeededRandom(seeds.next()), narrowing, &mix);
  draw_troubles(SeededRandom(seeds.next()), narrowing, &mix);
  mix.names = seeds.one_in(8) || std::ranges::count(mix.troubles, Trouble::kFailResolver) != 0;
  mix.feeds = (seeds.one_in(5) || narrowing.feeds) && mix.reads(FormatLevel::kDocuments) &&
              !narrowing.machines;
  if (narrowing.machines) {
    mix.nodes = 0;
    mix.node_timeout_ms = std::min<TimeMs>(mix.node_timeout_ms, 750);  // their runs are long
    mix.formats = {kNewestFormatLevel};
  } else {
    // As in the server, it is no more than a primary holds back for a replica.
    mix.staged_bytes =
        one_of<size_t>(seeds, {0, 1024, 4 * mix.backlog_bytes, 4 * mix.backlog_bytes});
  }
  return mix;
}

}  // namespace syntropy::testing
