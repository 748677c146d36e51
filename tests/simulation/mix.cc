#include "tests/simulation/mix.h"

#include <algorithm>
#include <initializer_list>
#include <iterator>
#include <numeric>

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
    "recover",
    "repair",
};
static_assert(std::size(kTroubleNames) == static_cast<size_t>(Trouble::kRepair) + 1);

constexpr TimeMs kServerReplicationTimeoutMs = 60'000;  // the default of repl-timeout

template <class T>
T one_of(Random& random, std::initializer_list<T> choices) {
  return choices.begin()[random.below(choices.size())];
}

// Shards of one size, as the tools make them, or of several.
std::vector<size_t> draw_shard_sizes(Random& random, size_t shards, size_t max_nodes) {
  const size_t usual = std::min(one_of<size_t>(random, {2, 2, 3}), max_nodes / shards);
  std::vector<size_t> sizes(shards, usual);
  if (!random.one_in(3)) return sizes;
  do {
    for (size_t& size : sizes) size = 1 + random.below(4);
  } while (std::reduce(sizes.begin(), sizes.end()) > max_nodes);
  return sizes;
}

void draw_layout(SeededRandom random, const Narrowing& narrowing, Mix* mix) {
  constexpr size_t kMaxNodes = 9;
  mix->layout =
      one_of(random, {Layout::kSet, Layout::kSet, Layout::kSet, Layout::kCluster, Layout::kCluster,
                      Layout::kCluster, Layout::kFewPrimaries, Layout::kFewPrimaries});
  if (narrowing.moves) mix->layout = Layout::kCluster;
  if (narrowing.witness || narrowing.was_standalone) mix->layout = Layout::kSet;
  mix->layout = narrowing.layout.value_or(mix->layout);
  switch (mix->layout) {
    case Layout::kSet:
      mix->witness = (random.one_in(3) && narrowing.shard_size == 0) || narrowing.witness;
      mix->was_standalone = random.one_in(5) || narrowing.was_standalone;
      mix->shard_sizes = {mix->witness ? 3 : one_of<size_t>(random, {2, 3, 3, 3, 4, 5})};
      break;
    case Layout::kCluster:
      mix->shard_sizes = draw_shard_sizes(random, random.one_in(5) ? 4 : 3, kMaxNodes);
      break;
    case Layout::kFewPrimaries:
      mix->shard_sizes = random.one_in(2) ? draw_shard_sizes(random, 2, kMaxNodes)
                                          : std::vector<size_t>{1 + random.below(kMaxShardSize)};
      break;
  }
  // A set has at least one replica.
  const size_t size = std::max<size_t>(narrowing.shard_size, mix->is_set() ? 2 : 1);
  if (narrowing.shard_size != 0 && !mix->witness) std::ranges::fill(mix->shard_sizes, size);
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
  mix->flushes = random.one_in(5) || narrowing.flushes;
  mix->early_replies = random.one_in(3) || narrowing.early_replies;
  mix->quiet_shards = random.one_in(7) && mix->shards() > 1;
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
  if (trouble == Trouble::kFailOverAfterLongWrite) return mix.has_long_writes();
  if (trouble == Trouble::kMoveSlots) return mix.shards() > 1;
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
  if (random.one_in(4) || narrowing.moves) {
    if (can_happen(Trouble::kMoveSlots, *mix))
      troubles.resize(std::min<size_t>(troubles.size(), 3));
    troubles.insert(troubles.end(), 4, Trouble::kMoveSlots);
  }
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

size_t Mix::nodes() const { return std::reduce(shard_sizes.begin(), shard_sizes.end()); }

size_t Mix::shard_of(size_t node) const {
  if (node < shards()) return node;
  size_t shard = 0;
  for (size_t end = shards() + shard_sizes[0] - 1; end <= node; end += shard_sizes[shard] - 1)
    ++shard;
  return shard;
}

std::string Mix::text() const {
  std::string text = is_set() ? "set of" : shards() == 0 ? "machines" : "shards of";
  for (const size_t size : shard_sizes) text += " " + std::to_string(size);
  const auto add = [&text](bool has, const std::string& what) {
    if (has) text += ", " + what;
  };
  add(witness, "witness");
  add(names, "names");
  add(was_standalone, "was standalone");
  text += ", node timeout " + std::to_string(node_timeout_ms) + ", repl-timeout " +
          std::to_string(replication_timeout_ms) +
          (sync == SyncPolicy::kAlways ? ", always" : ", everysec") + ", backlog " +
          std::to_string(backlog_bytes) + "; load 1/" + std::to_string(pause_factor) +
          ", values up to " + std::to_string(max_value_bytes);
  add(row_elements.has_value(), "spread above " + std::to_string(row_elements.value_or(0)));
  add(has_long_writes(), "long writes of " + std::to_string(long_write_elements));
  add(long_rows, "long rows");
  add(patches, "patches");
  add(feeds, "feeds");
  add(early_replies, "early replies");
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
  draw_settings(SeededRandom(seeds.next()), &mix);
  draw_workloads(SeededRandom(seeds.next()), narrowing, &mix);
  draw_troubles(SeededRandom(seeds.next()), narrowing, &mix);
  mix.names = seeds.one_in(8) || std::ranges::count(mix.troubles, Trouble::kFailResolver) != 0;
  mix.feeds = (seeds.one_in(4) || narrowing.feeds) && !narrowing.machines;
  if (narrowing.machines) {
    mix.shard_sizes.clear();
    mix.node_timeout_ms = std::min<TimeMs>(mix.node_timeout_ms, 750);  // their runs are long
  }
  return mix;
}

}  // namespace syntropy::testing
