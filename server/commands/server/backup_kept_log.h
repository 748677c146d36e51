// KeptLog: keeps the part of the write-ahead log on disk that an archive still lacks, and finds the place in that
// log at which an archive ends.
//
// An archive names its end by a *point*, which means the same on all members of a shard. An *offset* is a place
// in this store's write-ahead log. The two are the same unless the store has a replication log. Then points are
// those of the replication log, and each commit's note (storage/keyspace/commit/archive_note.h) has its points.
//
// Bounds: at most kMaxArchiveLagBytes are kept, and next to nothing while the disk is full.
//
// Thread safety: find() from one thread at a time; all else from any thread.
#pragma once

#include <cstdint>
#include <deque>
#include <memory>
#include <mutex>
#include <optional>

#include "server/execution/context.h"
#include "server/services/replica_feed.h"
#include "storage/base/status.h"
#include "storage/engine/commit_log.h"
#include "storage/engine/lineage.h"

namespace syntropy {

/// Where the store stands, in the points of archives. Any thread.
LogPosition archive_position(Keyspace& keyspace);
/// Whether the store makes commits of its own, and takes none of a primary. Any thread.
bool writes_own_log(Keyspace& keyspace);

class KeptLog final : public ReplicaFeed::Tap {
 public:
  /// Keeps the log from that offset on. The keyspace of `server` must outlive this.
  KeptLog(const ServerContext& server, uint64_t offset);

  /// The offset from which the commits lead on from that point, whose lineage the caller checks. If the store has
  /// yet to reach the point, all commits before the result lie before the point too. It may read the disk.
  /// kUnavailable: the log doesn't reach back to the point. Other errors are those of reading the log.
  Result<uint64_t> find(uint64_t point_offset);
  /// No archive needs the commits before that offset.
  void keep_from(uint64_t offset);
  /// Of the commits that an archive still needs.
  uint64_t bytes() const;

  /// Gives up the log if the disk is full.
  void tend() override;

 private:
  /// The commit at `offset` begins at `point_offset` of the replication log.
  struct Anchor {
    uint64_t offset = 0;
    uint64_t point_offset = 0;
  };

  Result<uint64_t> find_in_replication_log(uint64_t point_offset);
  Status scan_to(uint64_t end);

  Keyspace& keyspace_;
  CommitLog& log_;
  const std::shared_ptr<DiskReserve> disk_;

  // Only for find().
  std::deque<Anchor> anchors_;  // ascending; the commits from the first one on have no hole
  uint64_t scanned_ = 0;        // offset
  uint64_t scanned_point_ = 0;  // where the last scanned commit ends in the replication log

  mutable std::mutex mutex_;  // guards all below
  const std::unique_ptr<LogHold> hold_;
  uint64_t wanted_from_;
};

}  // namespace syntropy
