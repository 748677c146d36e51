// HealthWatch: keeps the node's HealthBoard up to date. It logs the problems that begin or end, flushes,
// mass deletions and stalls.
//
// Thread safety: tend() on one thread at a time, beside commits on any thread.
#pragma once

#include <atomic>
#include <cstdint>
#include <deque>
#include <string>

#include "server/execution/context.h"
#include "server/services/stats/latency_histogram.h"
#include "storage/keyspace/commit/commit_listener.h"

namespace syntropy {

class HealthWatch final : public CommitListener {
 public:
  /// Make it before the first tick, and destroy it after the last. It then learns of each commit before
  /// any backup session does. `server` must outlive this.
  explicit HealthWatch(const ServerContext& server);
  ~HealthWatch() override;
  HealthWatch(const HealthWatch&) = delete;
  HealthWatch& operator=(const HealthWatch&) = delete;

  /// Call it once a second.
  void tend();

  void committing(const CommitView& commit) override;
  void committed(const CommitView& commit, bool written) override;

 private:
  struct Latencies {
    uint64_t at_ms = 0;  // monotonic
    LatencyCounts commands;
    LatencyCounts write_waits;
  };

  static constexpr uint64_t kNoCommit = UINT64_MAX;

  void sample_latencies(uint64_t monotonic_ms);
  void watch_deletions(uint64_t wall_ms);
  void report(std::string sentence) const;

  const ServerContext& server_;
  std::deque<Latencies> latencies_;  // the counts during the last minute, the oldest first
  std::string flush_;  // the sentence about the commit that is under way; under the keyspace's lock
  std::atomic<uint64_t> commit_began_ms_{kNoCommit};  // of that commit, in Unix time
};

}  // namespace syntropy
