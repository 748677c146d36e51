#include "server/services/upkeep/evictor.h"

#include <algorithm>
#include <utility>

#include "server/config/config_store.h"
#include "server/services/stats/latency.h"
#include "server/system/logger.h"
#include "storage/engine/durability.h"
#include "storage/keyspace/cache/key_uses.h"
#include "storage/keyspace/keyspace.h"
#include "storage/upkeep/active_expiry.h"
#include "storage/upkeep/eviction.h"

namespace syntropy {
namespace {

constexpr uint64_t kEvictionRoundUs = 10'000;
constexpr uint64_t kExpiredPerStep = 1000;
constexpr uint64_t kCensusRows = 4096;
constexpr uint64_t kCensusPauseUs = 10'000'000;

EvictionOrder order_of(EvictionPolicy policy) {
  using enum EvictionPolicy;
  if (is_lfu(policy)) return EvictionOrder::kLeastFrequent;
  if (policy == kVolatileTtl) return EvictionOrder::kSoonestExpiry;
  const bool is_random = policy == kVolatileRandom || policy == kAllKeysRandom;
  return is_random ? EvictionOrder::kRandom : EvictionOrder::kLeastRecent;
}

}  // namespace

Evictor::Evictor(Keyspace& keyspace, ConfigStore& config, Clock& clock, Durability& durability,
                 LatencyMonitor& latency)
    : keyspace_(keyspace),
      config_(config),
      clock_(clock),
      durability_(durability),
      latency_(latency),
      sizes_(keyspace.sizes()),
      census_(keyspace) {
  keyspace.uses().grow(0, 0);
}

void Evictor::configure(const Config& config) {
  const EvictionConfig& eviction = config.eviction;
  const uint64_t limit = config.stored_bytes_limit();
  limit_bytes_ = limit == 0 ? UINT64_MAX : limit;
  policy_ = eviction.policy;
  found_nothing_ = false;
  sizes_.set_wanted(limit != 0 || eviction.policy != EvictionPolicy::kNone);
  keyspace_.uses().configure(
      {is_lfu(eviction.policy), eviction.lfu_log_factor, eviction.lfu_decay_minutes});
}

bool Evictor::has_candidates() const {
  const EvictionPolicy policy = policy_;
  return policy != EvictionPolicy::kNone && sizes_.keys(is_volatile(policy)) != 0;
}

bool Evictor::await_round(std::function<void()> done) {
  const std::lock_guard lock(waiting_mutex_);
  waiting_.push_back(std::move(done));
  return waiting_.size() == 1;
}

bool Evictor::run_round(const Admission& admit) {
  const bool progressed = is_over_limit() && has_candidates() && evict(admit);
  std::unique_lock lock(waiting_mutex_);
  const std::vector<std::function<void()>> waiting = std::exchange(waiting_, {});
  lock.unlock();
  for (const auto& done : waiting) done();
  return progressed && is_over_limit();
}

// Keys that have expired go before any that hasn't.
Result<uint64_t> Evictor::remove_some(const EvictionTerms& terms) {
  if (sizes_.keys(true) != 0) {
    Result<uint64_t> expired = expire_due(keyspace_, terms.now_ms, kExpiredPerStep);
    if (!expired.ok() || *expired >= kExpiredPerStep) return expired;
  }
  Result<uint64_t> evicted = evict_some(keyspace_, terms, random_);
  if (evicted.ok()) evicted_keys_ += *evicted;
  return evicted;
}

bool Evictor::evict(const Admission& admit) {
  const std::lock_guard lock(round_mutex_);
  // Policy and limit must be of one version of the options.
  const auto config = config_.current();
  const EvictionPolicy policy = config->eviction.policy;
  const uint64_t limit = config->stored_bytes_limit();
  if (policy == EvictionPolicy::kNone || limit == 0) return false;
  const uint64_t slack = std::min(limit / 64, kMiB);
  EvictionTerms terms{limit - slack, order_of(policy), is_volatile(policy),
                      config->eviction.samples};
  const uint64_t began_us = clock_.monotonic_us();
  uint64_t spent_us = 0;
  bool progressed = false;
  // Under a steady load, the exact target would be chased in ever smaller commits.
  while (sizes_.bytes() > limit - slack / 2 && spent_us < kEvictionRoundUs) {
    terms.now_ms = clock_.wall_ms();
    if (!admit(&terms)) break;
    const Result<uint64_t> gone = remove_some(terms);
    durability_.note_write();
    spent_us = clock_.monotonic_us() - began_us;
    // kUnavailable: the node has lost its role or a slot meanwhile.
    found_nothing_ = !gone.ok() && !gone.status().is(StatusCode::kUnavailable);
    const bool failed = found_nothing_ && !gone.status().is(StatusCode::kNotFound);
    if (!std::exchange(has_warned_, failed) && failed)
      logger().warn("eviction: {}", gone.status().message());
    if (!gone.ok() || *gone == 0) break;
    progressed = true;
  }
  latency_.record(kLatencyEvictionCycle, spent_us, terms.now_ms / 1000);
  return progressed;
}

bool Evictor::tend(const Admission& admit) {
  if (clock_.monotonic_us() >= census_resumes_us_) {
    const Result<bool> counts = census_.advance(kCensusRows);
    if (counts.ok() && *counts) return true;
    if (!counts.ok()) {
      logger().warn("the stored bytes can't be counted: {}", counts.status().message());
      census_resumes_us_ = clock_.monotonic_us() + kCensusPauseUs;
    }
  }
  uint64_t keys = 0;
  for (uint32_t db = 0; db < keyspace_.databases(); ++db)
    keys += keyspace_.key_count(static_cast<uint16_t>(db));
  // Where nothing is evicted, only OBJECT asks for the table.
  const uint64_t share = policy_ == EvictionPolicy::kNone ? 128 : 16;
  keyspace_.uses().grow(keys, config_.current()->storage.memory().all() / share);
  return run_round(admit);
}

}  // namespace syntropy
