// Evictor: keeps the stored data within their limit (docs/internals/eviction.md).
//
// Eviction reads the disk, so it runs on a worker, in rounds. A write that finds the store over the limit
// waits for the end of one round. Then it runs, unless the store is_full(). A round goes a little below
// the limit, so that many writes share it.
//
// The options say which limit is *wanted*. That limit comes *into force* only when it is known to cause no
// mass eviction (eviction_limit.h). Until then the former limit stays. This holds however the options have
// changed: by a command, by a start, or by a change at another node.
//
// Thread safety: any thread.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <mutex>
#include <string>
#include <string_view>
#include <vector>

#include "server/config/config.h"
#include "server/services/upkeep/eviction_limit.h"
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
  /// Once the options of the start are settled: takes up the limit that was in force in this folder, and
  /// stores each later one there.
  void open(const std::string& dir);
  void configure(const Config& config);

  /// For CONFIG SET, before `next` is published. kInvalidArgument has the text of the reply: the limit of
  /// `next` would cause a mass eviction, or the node can't tell yet. It counts the data for `count_ms` at
  /// most, and the count goes on afterwards. Unless that is 0, the thread must not hold the keyspace's lock.
  Status check(const Config& next, uint64_t count_ms);
  EvictionLimit limit_in_force() const;
  /// Why the wanted limit is not in force. Empty if it is, or if the data are still being counted.
  std::string refusal() const;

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
  Result<bool> advance_census();
  void review_limit();
  void drop_outgrown_limit();
  void log_evictions(bool has_settled);
  // These need limit_mutex_.
  void put_in_force(const EvictionLimit& limit);
  void publish_limit();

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

  std::mutex census_mutex_;  // guards census_
  SizeCensus census_;
  uint64_t census_resumes_us_ = 0;  // monotonic; after an error

  std::mutex round_mutex_;  // held during a round; guards what follows
  SeededRandom random_{system_seed()};
  bool has_warned_ = false;
  uint64_t outgrown_since_us_ = 0;  // monotonic; 0: no mass eviction waits for the right to write
  uint64_t unlogged_keys_ = 0;      // evicted since the last line in the log
  uint64_t next_log_us_ = 0;        // monotonic
  bool is_settling_ = false;  // the store has not fitted since the first eviction under a limit
  EvictionLimit logged_limit_;

  mutable std::mutex limit_mutex_;  // guards what follows; it is taken after round_mutex_
  Config wanted_;
  EvictionLimit in_force_;
  std::string refusal_;
  std::string dir_;  // empty: the limit in force is not stored

  std::mutex waiting_mutex_;
  std::vector<std::function<void()>> waiting_;
};

}  // namespace syntropy
