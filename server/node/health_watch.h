// HealthWatch: keeps the node's HealthBoard up to date. It logs the problems that begin or end, flushes,
// mass deletions and stalls.
//
// Thread safety: tend() on one thread at a time, beside commits on any thread.
#pragma once

#include <atomic>
#include <cstdint>
#include <string>

#include "server/execution/context.h"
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
  static constexpr uint64_t kNoCommit = UINT64_MAX;

  void watch_deletions(uint64_t wall_ms);
  void report(std::string sentence) const;

  const ServerContext& server_;
  std::string flush_;  // the sentence about the commit that is under way; under the keyspace's lock
  std::atomic<uint64_t> commit_began_ms_{kNoCommit};  // of that commit, in Unix time
};

}  // namespace syntropy
