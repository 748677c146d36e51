// KeptLog: keeps the part of the write-ahead log on disk that an archive still lacks. All members of a shard have
// the same log, so the point at which an archive ends means the same on each of them.
//
// Bounds: at most kMaxArchiveLagBytes are kept, and next to nothing while the disk is full.
//
// Thread safety: any thread. It never waits for the disk.
#pragma once

#include <cstdint>
#include <memory>
#include <mutex>

#include "server/execution/context.h"
#include "server/services/replica_feed.h"
#include "storage/base/log_point.h"
#include "storage/base/status.h"
#include "storage/engine/commit_log.h"

namespace syntropy {

class KeptLog final : public ReplicaFeed::Tap {
 public:
  /// Keeps the log from that offset on. The engine of `server` must outlive this.
  KeptLog(const ServerContext& server, uint64_t offset);

  /// Whether the log has that point, and all commits behind it. kUnavailable says why not.
  Status leads_on_from(const LogPoint& point) const;
  /// No archive needs the commits before that offset. The log may have yet to reach it.
  void keep_from(uint64_t offset);
  /// Of the commits that an archive still needs.
  uint64_t bytes() const;

  /// Gives up the log if the disk is full.
  void tend() override;

 private:
  CommitLog& log_;
  const std::shared_ptr<DiskReserve> disk_;

  mutable std::mutex mutex_;  // guards all below
  const std::unique_ptr<LogHold> hold_;
  uint64_t wanted_from_;
};

}  // namespace syntropy
