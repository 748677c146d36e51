#include "server/services/upkeep/eviction_limit.h"

#include <fmt/format.h>

#include <algorithm>
#include <cassert>

#include "server/config/load.h"
#include "server/config/rewrite.h"
#include "server/services/access/selector.h"
#include "server/system/figure_text.h"
#include "storage/base/text.h"
#include "storage/keyspace/keyspace.h"
#include "storage/keyspace/size_ledger.h"
#include "storage/upkeep/size_census.h"

namespace syntropy {
namespace {

constexpr double kMassEvictionShare = 0.2;

std::string eviction_limit_path(const std::string& dir) { return dir + "/eviction-limit"; }

std::string_view policy_name(EvictionPolicy policy) {
  return kEvictionPolicyNames.at(static_cast<size_t>(policy));
}

// The share of the stored data that the limit would evict now, from 0 to 1.
double evicted_share(const EvictionLimit& limit, const SizeLedger& sizes) {
  const uint64_t stored = sizes.bytes();
  const uint64_t keys = sizes.keys(/*expiring=*/false);
  if (!limit.evicts() || stored <= limit.bytes || keys == 0) return 0;
  const double excess = static_cast<double>(stored - limit.bytes) / static_cast<double>(stored);
  const uint64_t candidates = sizes.keys(is_volatile(limit.policy));
  return std::min(excess, static_cast<double>(candidates) / static_cast<double>(keys));
}

}  // namespace

bool EvictionLimit::is_stricter_than(const EvictionLimit& other) const {
  if (!evicts() || !other.evicts()) return evicts();
  return bytes < other.bytes || (is_volatile(other.policy) && !is_volatile(policy));
}

bool EvictionLimit::causes_mass_eviction(const SizeLedger& sizes) const {
  return evicted_share(*this, sizes) > kMassEvictionShare;
}

uint64_t configured_limit_bytes(const Config& config) {
  Config whole = config;
  whole.storage.memory_shares = 1;
  return whole.stored_bytes_limit();
}

bool confirms_mass_eviction(const Config& config) {
  const uint64_t lowest = config.eviction.evict_down_to;
  return lowest != 0 && lowest <= configured_limit_bytes(config);
}

std::string mass_eviction_text(const Config& config, const SizeLedger& sizes) {
  const EvictionLimit limit = EvictionLimit::of(config);
  assert(limit.evicts());
  return fmt::format(
      "'maxmemory-policy {}' with a limit of {} ('{}') would at once evict about {:.0f}% of the "
      "stored data ({} in {} keys). To keep the data, set a higher 'max-stored-bytes'. To evict "
      "it, also set 'evict-down-to {}'",
      policy_name(limit.policy), bytes_text(limit.bytes),
      config.eviction.max_stored_bytes != 0 ? "max-stored-bytes" : "maxmemory",
      100 * evicted_share(limit, sizes), bytes_text(sizes.bytes()),
      with_separators(sizes.keys(/*expiring=*/false)), configured_limit_bytes(config));
}

EvictionLimit load_eviction_limit(const std::string& dir) {
  const Result<std::string> text = read_config_file(eviction_limit_path(dir));
  if (!text.ok()) return {};
  const std::vector<std::string_view> words = split_words(*text);
  uint64_t bytes = 0;
  if (words.size() != 2 || !parse_number(words[1], &bytes)) return {};
  const auto* const name = std::ranges::find(kEvictionPolicyNames, words[0]);
  if (name == kEvictionPolicyNames.end()) return {};
  const EvictionLimit limit{static_cast<EvictionPolicy>(name - kEvictionPolicyNames.begin()),
                            bytes};
  return limit.evicts() ? limit : EvictionLimit();
}

Status store_eviction_limit(const std::string& dir, const EvictionLimit& limit) {
  return replace_file(eviction_limit_path(dir),
                      fmt::format("{} {}\n", policy_name(limit.policy), limit.bytes));
}

Status check_eviction_at_start(const Config& config, Keyspace& keyspace) {
  constexpr uint64_t kRowsPerStep = 65'536;
  const EvictionLimit limit = EvictionLimit::of(config);
  if (confirms_mass_eviction(config) ||
      !limit.is_stricter_than(load_eviction_limit(config.storage.dir))) {
    return {};
  }
  SizeLedger& sizes = keyspace.sizes();
  sizes.set_wanted(true);
  SizeCensus census(keyspace);
  Result<bool> has_more = true;
  while (has_more.ok() && *has_more) has_more = census.advance(kRowsPerStep);
  // A damaged store must start, so that it can be mended. The Evictor checks the limit when it can count.
  if (!has_more.ok() || !limit.causes_mass_eviction(sizes)) return {};
  return Status::invalid_argument(mass_eviction_text(config, sizes));
}

}  // namespace syntropy
