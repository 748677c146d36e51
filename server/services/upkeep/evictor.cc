#include "server/services/upkeep/evictor.h"

#include <algorithm>
#include <utility>

#include "server/cluster/holds_keys.h"
#include "server/config/config_store.h"
#include "server/services/stats/latency.h"
#include "server/system/figure_text.h"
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
constexpr uint64_t kEvictionLogIntervalUs = 60'000'000;
// A replica is far over the limit for a moment when its primary has taken a burst of writes.
constexpr uint64_t kOutgrownAfterUs = 1'000'000;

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

void Evictor::open(const std::string& dir) {
  {
    const std::lock_guard lock(limit_mutex_);
    dir_ = dir;
    in_force_ = load_eviction_limit(dir);
    publish_limit();
  }
  review_limit();
}

void Evictor::configure(const Config& config) {
  const EvictionConfig& eviction = config.eviction;
  keyspace_.uses().configure(
      {is_lfu(eviction.policy), eviction.lfu_log_factor, eviction.lfu_decay_minutes});
  {
    const std::lock_guard lock(limit_mutex_);
    if (EvictionLimit::of(config) != EvictionLimit::of(wanted_)) refusal_.clear();
    wanted_ = config;
    publish_limit();
  }
  review_limit();
}

// --- which limit is in force ---------------------------------------------------------------------

Status Evictor::check(const Config& next, uint64_t count_ms) {
  const EvictionLimit limit = EvictionLimit::of(next);
  if (limit == EvictionLimit::of(*config_.current()) || confirms_mass_eviction(next) ||
      !limit.is_stricter_than(limit_in_force())) {
    return {};
  }
  if (next.cluster.is_witness) {
    return Status::invalid_argument(
        "a witness has no data, so it can't tell what this setting would evict. Send the command "
        "to another member");
  }
  if (!holds_keys(keyspace_)) return {};
  const uint64_t until_us = clock_.monotonic_us() + count_ms * 1000;
  while (true) {
    sizes_.set_wanted(true);  // each time, because another change of the options ends the count
    if (sizes_.state() == SizeLedger::State::kComplete) break;
    if (clock_.monotonic_us() >= until_us) {
      return Status::invalid_argument(
          "the node is still counting its data, to tell what this setting would evict. Send the "
          "command again when INFO memory shows stored_bytes_status:complete");
    }
    if (const Result<bool> counted = advance_census(); !counted.ok()) return counted.status();
  }
  if (!limit.causes_mass_eviction(sizes_)) return {};
  const Status refused = Status::invalid_argument(mass_eviction_text(next, sizes_));
  const std::lock_guard lock(limit_mutex_);
  publish_limit();  // ends a count that only this check has needed
  return refused;
}

EvictionLimit Evictor::limit_in_force() const {
  const std::lock_guard lock(limit_mutex_);
  return in_force_;
}

std::string Evictor::refusal() const {
  const std::lock_guard lock(limit_mutex_);
  return refusal_;
}

void Evictor::review_limit() {
  const std::lock_guard lock(limit_mutex_);
  const EvictionLimit wanted = EvictionLimit::of(wanted_);
  if (wanted == in_force_) return;
  if (wanted.is_stricter_than(in_force_) && !confirms_mass_eviction(wanted_) &&
      holds_keys(keyspace_)) {
    if (sizes_.state() != SizeLedger::State::kComplete) return;
    if (wanted.causes_mass_eviction(sizes_)) {
      if (std::exchange(refusal_, mass_eviction_text(wanted_, sizes_)).empty())
        logger().warn("this node refuses its limit on the stored data: {}", refusal_);
      return;
    }
  }
  if (!std::exchange(refusal_, {}).empty())
    logger().info("the limit on the stored data is in force now");
  put_in_force(wanted);
}

// A node that may not evict, such as a replica, can grow far beyond its limit. It would evict all of that
// at once when it becomes a primary. So its limit has to be checked again.
void Evictor::drop_outgrown_limit() {
  const std::lock_guard lock(limit_mutex_);
  const uint64_t now_us = clock_.monotonic_us();
  if (confirms_mass_eviction(wanted_) || !in_force_.causes_mass_eviction(sizes_)) {
    outgrown_since_us_ = 0;
  } else if (outgrown_since_us_ == 0) {
    outgrown_since_us_ = now_us;
  } else if (now_us - outgrown_since_us_ >= kOutgrownAfterUs) {
    outgrown_since_us_ = 0;
    put_in_force({});
  }
}

void Evictor::put_in_force(const EvictionLimit& limit) {
  const bool changes_file = !dir_.empty() && (limit.evicts() || in_force_.evicts());
  if (const Status stored = changes_file ? store_eviction_limit(dir_, limit) : Status();
      !stored.ok()) {
    logger().warn("the limit on the stored data can't be noted in {}: {}", dir_, stored.message());
  }
  in_force_ = limit;
  publish_limit();
}

void Evictor::publish_limit() {
  limit_bytes_ = in_force_.bytes == 0 ? UINT64_MAX : in_force_.bytes;
  policy_ = in_force_.policy;
  found_nothing_ = false;
  sizes_.set_wanted(EvictionLimit::of(wanted_) != EvictionLimit());
}

// --- evicting ------------------------------------------------------------------------------------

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
  if (!evicted.ok()) return evicted;
  evicted_keys_ += *evicted;
  unlogged_keys_ += *evicted;
  return evicted;
}

bool Evictor::evict(const Admission& admit) {
  const std::lock_guard lock(round_mutex_);
  const auto config = config_.current();
  const auto [policy, limit] = limit_in_force();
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
    if (!admit(&terms)) {
      drop_outgrown_limit();
      break;
    }
    outgrown_since_us_ = 0;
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
  log_evictions(/*has_settled=*/!progressed || !is_over_limit());
  return progressed;
}

// Under a new limit, the first round is logged, and so is the one after which the store fits. A cache that
// evicts all the time then gets one line a minute.
void Evictor::log_evictions(bool has_settled) {
  if (unlogged_keys_ == 0) return;
  const EvictionLimit limit = limit_in_force();
  const bool is_new_limit = std::exchange(logged_limit_, limit) != limit;
  const bool ends_settling = is_settling_ && has_settled;
  is_settling_ = (is_settling_ || is_new_limit) && !has_settled;
  const uint64_t now_us = clock_.monotonic_us();
  if (!is_new_limit && !ends_settling && now_us < next_log_us_) return;
  next_log_us_ = now_us + kEvictionLogIntervalUs;
  logger().info("evicted {} keys by 'maxmemory-policy {}': {} are stored, and the limit is {}",
                std::exchange(unlogged_keys_, 0),
                kEvictionPolicyNames.at(static_cast<size_t>(limit.policy)),
                bytes_text(sizes_.bytes()), bytes_text(limit.bytes));
}

Result<bool> Evictor::advance_census() {
  const std::lock_guard lock(census_mutex_);
  return census_.advance(kCensusRows);
}

bool Evictor::tend(const Admission& admit) {
  if (clock_.monotonic_us() >= census_resumes_us_) {
    const Result<bool> counts = advance_census();
    if (counts.ok() && *counts) return true;
    if (!counts.ok()) {
      logger().warn("the stored bytes can't be counted: {}", counts.status().message());
      census_resumes_us_ = clock_.monotonic_us() + kCensusPauseUs;
    }
  }
  review_limit();
  if (!is_over_limit()) {
    const std::lock_guard lock(round_mutex_);
    outgrown_since_us_ = 0;
    log_evictions(/*has_settled=*/true);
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
