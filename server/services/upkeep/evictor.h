// Evictor: keeps the stored data within their limit (docs/internals/eviction.md).
//
// Eviction reads the disk, so it runs on a worker, in rounds. A write that finds the store over the limit
// waits for the end of one round. Then it runs, unless the store is_full(). A round goes a little below
// the limit, so that many writes share it.
//
// Thread safety: any thread.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <mutex>
#include <string_view>
#include <vector>

#include "server/config/config.h"
#include "storage/keyspace/size_ledger.h"
#include "storage/upkeep/size_census.h"

namespace syntropy {

class Clock;
class ConfigStore;
class Durability;
class LatencyMonitor;
struct EvictionTerms;

inline constexpr std::string_view kStoreIsFull =
    "OOM command not allowed when used memory > 'maxmemory'.";

class Evictor {
 public:
  /// Called before each commit of a round. Narrows the terms to the slots in which the node may delete.
  /// False: the node may not write at all.
  using Admission = std::function<bool(EvictionTerms* terms)>;

  /// All must outlive this. There is no limit until configure().
  Evictor(Keyspace& keyspace, ConfigStore& config, Clock& clock, Durability& durability,
          LatencyMonitor& latency);
  void configure(const Config& config);

  /// False while there is no limit, or the data are still being counted.
  bool is_over_limit() const {
    return sizes_.state() == SizeLedger::State::kComplete && sizes_.bytes() > limit_bytes_;
  }
  /// Whether the policy lets any of the keys go.
  bool has_candidates() const;
  /// Over the limit, and nothing can be evicted: commands that add data get kStoreIsFull.
  bool is_full() const { return is_over_limit() && (!has_candidates() || found_nothing_); }

  /// `done` is called at the end of a round, on its thread. True: none is under way, and the caller
  /// has a worker call run_round().
  [[nodiscard]] bool await_round(std::function<void()> done);

  // These wait for the disk. The thread must not hold the keyspace's lock.

  /// Evicts for some 10 ms at most. Nothing happens if `admit` refuses. True: it has
  /// made progress, and the store is still over the limit.
  bool run_round(const Admission& admit);
  /// Upkeep, from one thread at a time: counts the data, evicts, and makes room to record uses. True: call it
  /// again at once.
  bool tend(const Admission& admit);

  /// Since the start, or reset_stats().
  uint64_t evicted_keys() const { return evicted_keys_; }
  void reset_stats() { evicted_keys_ = 0; }

 private:
  Result<uint64_t> remove_some(const EvictionTerms& terms);
  bool evict(const Admission& admit);

  Keyspace& keyspace_;
  ConfigStore& config_;
  Clock& clock_;
  Durability& durability_;
  LatencyMonitor& latency_;
  SizeLedger& sizes_;
  std::atomic<uint64_t> limit_bytes_{UINT64_MAX};
  std::atomic<EvictionPolicy> policy_{EvictionPolicy::kNone};
  std::atomic<bool> found_nothing_{false};  // the last round
  std::atomic<uint64_t> evicted_keys_{0};

  SizeCensus census_;
  uint64_t census_resumes_us_ = 0;  // monotonic; after an error

  std::mutex round_mutex_;  // held during a round; guards what follows
  SeededRandom random_{system_seed()};
  bool has_warned_ = false;

  std::mutex waiting_mutex_;
  std::vector<std::function<void()>> waiting_;
};

}  // namespace syntropy
