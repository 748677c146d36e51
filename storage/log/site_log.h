// SiteLog: the rows that a linked site's primary has written, as one growing sequence of bytes that its links
// to other sites read by offset (server/sites/link_sender.h). Replicas don't use it, and keep none.
//
// Each commit that changes rows appends one record (log_record.h). A record may have a patch in place of a
// collection's row. The log is only in memory. So each start and each promotion begins a *lineage*, and a site
// that names another lineage must compare.
//
// A record is here as soon as its rows are visible. A failover may still take it back, so a reader waits until
// the shard has committed the engine's log that far.
//
// Bounded. The backlog holds the last `backlog_bytes`, for links that come back, and beyond that what the
// slowest SiteLogReader has yet to read, up to `reader_bytes`. A single record is held whatever its size.
//
// Invariant: the offset never falls, also not in a new lineage. The backlog has only bytes of the present one.
//
// Thread safety: any thread, but the functions for the keyspace need its lock, held exclusively.
#pragma once

#include <atomic>
#include <cstdint>
#include <deque>
#include <mutex>
#include <set>
#include <string>

#include "storage/base/lineage_id.h"
#include "storage/base/log_point.h"
#include "storage/base/status.h"
#include "storage/log/log_record.h"

namespace syntropy {

struct SiteLogOptions {
  uint64_t backlog_bytes = uint64_t{1} << 20;
  uint64_t reader_bytes = uint64_t{256} << 20;
  size_t min_patch_saving = 256;  // bytes by which a patch must be shorter than its row; not 0
};

class SiteLog {
 public:
  /// The log has no lineage yet.
  explicit SiteLog(const SiteLogOptions& options = {}) : options_(options) {}

  // --- reading -----------------------------------------------------------------------------------

  /// Where the log ends. The lineage is none while this node follows another one.
  LogPoint end() const;
  uint64_t offset() const { return offset_.load(std::memory_order_acquire); }
  /// Whether the point is one of the present lineage. The backlog need not cover it.
  bool contains(const LogPoint& point) const;
  /// The oldest offset from which read() can go on.
  uint64_t backlog_begin() const;
  bool covers(uint64_t offset) const;
  /// At most `max_bytes` from `offset` on, empty at the end of the log. Cuts records anywhere.
  /// kNotFound when the backlog doesn't cover the offset.
  Result<std::string> read(uint64_t offset, size_t max_bytes) const;

  void set_options(const SiteLogOptions& options);
  uint64_t backlog_bytes() const;
  size_t min_patch_saving() const;
  /// Bytes held in memory.
  uint64_t held_bytes() const;

  // --- for the keyspace ----------------------------------------------------------------------------

  /// Drops the backlog. `lineage` is that of the engine's log, which this node writes from now on. None: it
  /// follows another node.
  void begin_lineage(const LineageId& lineage);
  /// The record that the rows of a tick go to.
  LogRecordBuilder& builder() { return builder_; }
  /// Takes the record of builder(), which may be empty, before the commit is written. kInvalidArgument: it is
  /// too large.
  Status stage();
  /// The commit is written. Appends what stage() has taken, and returns whether that was anything.
  bool publish();

 private:
  friend class SiteLogReader;

  struct Segment {
    uint64_t begin;
    std::string bytes;
    uint64_t end() const { return begin + bytes.size(); }
  };

  // With the mutex held.
  void append(std::string record);
  void trim();
  uint64_t begin_locked() const;

  // Guarded by the keyspace's lock.
  LogRecordBuilder builder_;
  std::string staged_;

  mutable std::mutex mutex_;         // guards all below
  std::atomic<uint64_t> offset_{0};  // may be read without it
  SiteLogOptions options_;
  LineageId lineage_;
  uint64_t lineage_begin_ = 0;   // offset
  std::deque<Segment> backlog_;  // adjacent; the last ends at offset_
  uint64_t held_bytes_ = 0;
  std::multiset<uint64_t> readers_;  // where each SiteLogReader stands
};

/// Reads the log on and on, and holds it back from dropping what it has yet to read, within bounds.
/// One thread at a time. Must be gone before its log.
class SiteLogReader {
 public:
  SiteLogReader(SiteLog& log, uint64_t offset);
  ~SiteLogReader();
  SiteLogReader(const SiteLogReader&) = delete;
  SiteLogReader& operator=(const SiteLogReader&) = delete;

  uint64_t offset() const { return offset_; }
  /// As SiteLog::read(), and goes on behind what it gave.
  Result<std::string> read(size_t max_bytes);

 private:
  SiteLog& log_;
  uint64_t offset_;
};

}  // namespace syntropy
