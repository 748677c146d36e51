// ReplicationLog: what the ticks of this node have committed, as one growing sequence of bytes that
// replicas follow by offset.
//
// Each commit that changes rows appends one record (storage/log/log_record.h) of exactly the rows,
// flush stamps and spool records that it writes; other local records are everybody's own.
// The record goes to memory, its end offset into the same engine batch as the rows:
//
//   meta record          value                     written
//   replication/offset   position (lineage.h)      with every record
//   replication/history  history (lineage.h)       when this node begins a lineage or follows another
//
// So after any crash the offset is exactly that of the rows that are there: where unsynced rows are
// lost, it falls back with them. The bytes themselves are not stored. A restart has an empty
// backlog, and continues those alone who are where it is.
//
// Patches. A record may have a patch in place of a row. A follower can read that only if it has exactly
// the row that the writer had. A reader that may lack rows asks has_patch_from() for the past, and
// holds a WholeRows for the future.
//
// Roles. A *writer* appends what its ticks change; a follower appends records as they come from its
// primary, byte for byte, so that its log is the primary's and whoever is promoted can continue the
// others. Ticks that change rows while this node isn't the writer are refused at their commit: the
// change of roles is a commit itself, and nothing that was under way can slip in behind it.
//
// A start as a writer, and a promotion, begin a new lineage, always: a node can't know what it lost
// that others have, and must never write other bytes at offsets that it gave out before.
//
// Offsets and promises. A follower's offset is *applied* when its rows are visible there, which is
// when Tick::commit() returns, and *acknowledged* after the sync that covers it. What it tells its
// primary as acknowledged is what WAIT and write guarantees count. An acknowledged offset is never
// above the applied one. After a crash a follower comes back with the offset of what it still has,
// and the primary counts it by that.
//
// Bounded. The backlog holds the last `backlog_bytes`, for followers who come back, and beyond that
// what the slowest reader (LogReader: a connected follower) has yet to read, up to `reader_bytes`.
// A single record is held whatever its size.
//
// Thread safety: reading functions from any thread; those for commits under the keyspace's lock.
#pragma once

#include <atomic>
#include <cstdint>
#include <deque>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "storage/base/status.h"
#include "storage/engine/engine.h"
#include "storage/engine/lineage.h"
#include "storage/log/log_record.h"
#include "storage/log/writer_role.h"

namespace syntropy {

struct ReplicationLogOptions {
  uint64_t backlog_bytes = uint64_t{1} << 20;  // repl-backlog-size
  uint64_t reader_bytes = uint64_t{256} << 20;
  size_t min_patch_saving = 256;  // bytes by which a patch must be shorter than its row; not 0
};

/// What a tick's commit does to the log, other than appending what it changes itself.
struct LogChange {
  enum class Kind {
    kAppend,  // follower: `records`, which begin at `offset`, were merged and are appended
    kMerge,   // follower: rows were merged that the log does not account for: they are `owed`
    kMove,    // the log goes on from `position`
    kNone,    // follower: what the log accounts for, and what is owed, stays as it is
  };
  Kind kind = Kind::kAppend;
  std::string records;
  uint64_t offset = 0;
  std::optional<LogPoint> owed;
  LogPosition position;
  bool writer = false;  // kMove: what this node is from then on
};

class ReplicationLog {
 public:
  /// Reads where the store stands. `role` must outlive the log, whose moves change it.
  static Result<std::unique_ptr<ReplicationLog>> open(Engine& engine, WriterRole& role,
                                                      const ReplicationLogOptions& options);
  /// Whether the store has ever been replicated.
  static Result<bool> exists(Engine& engine);
  /// The position in the store as of `snapshot`, without opening a log; that of a store that has
  /// never been replicated is the default one.
  static Result<LogPosition> position_in(Engine& engine, const EngineSnapshot* snapshot);

  // --- reading -----------------------------------------------------------------------------------

  LogPosition position() const;
  uint64_t offset() const { return offset_.load(std::memory_order_acquire); }
  bool writer() const { return role_.is_writer(); }
  SlotOffsets& slot_offsets() { return role_.slot_offsets(); }
  /// The oldest offset from which read() can go on.
  uint64_t backlog_begin() const;
  bool covers(uint64_t offset) const;
  /// At most `max_bytes` from `offset` on, empty at the end of the log. Cuts records anywhere.
  /// kNotFound when the backlog doesn't cover the offset.
  Result<std::string> read(uint64_t offset, size_t max_bytes) const;

  /// False: no record of the backlog from `offset` on has a patch.
  bool has_patch_from(uint64_t offset) const;
  /// A row with no greater stamp must not be the base of a patch. 0: there is no WholeRows.
  HlcStamp whole_rows_up_to() const { return whole_rows_up_to_.load(); }
  size_t min_patch_saving() const { return options_.min_patch_saving; }

  void set_backlog_bytes(uint64_t bytes);
  uint64_t backlog_bytes() const;
  /// Bytes held in memory.
  uint64_t held_bytes() const;
  /// How far the slowest LogReader of this site is behind; 0 if there is none.
  uint64_t unread_bytes() const;
  /// The least offset of LogReader::note_applied(). nullopt: no reader has told one.
  std::optional<uint64_t> least_applied() const;

  // These are WriterRole's functions.
  void set_paused(bool paused) { role_.set_paused(paused); }
  void set_only_judged(bool only) { role_.set_only_judged(only); }
  void fence(uint64_t generation) { role_.fence(generation); }
  Status check_writer(uint64_t generation = UINT64_MAX) const { return role_.check(generation); }

  // --- for commits, under the keyspace's lock
  // ------------------------------------------------------

  /// The record that the rows of a tick go to.
  LogRecordBuilder& builder() { return builder_; }
  /// Puts into `batch` what the log has to remember: of `change`, or, if that is null, of the
  /// record in builder(). It takes the records of `change`. publish() follows when the batch is
  /// written; else nothing does.
  /// kUnavailable: `change` is not for the role that this node has now; kInvalidArgument: the
  /// records don't begin where the log ends, or are too large.
  Status stage(LogChange* change, uint64_t generation, EngineBatch& batch);
  /// What publish() is going to append.
  std::string_view staged_records() const { return staged_.records; }
  void publish();
  /// Stores `position` in a batch of its own, and goes on from there as the writer. Errors are the engine's.
  Status begin_writing(Engine& engine, const LogPosition& position);
  /// The node follows its leader's records from now on, and this log stands still. No reader can go on.
  void drop_backlog();

 private:
  friend class LogReader;
  friend class WholeRows;

  struct Segment {
    uint64_t begin;
    std::string bytes;
    uint64_t end() const { return begin + bytes.size(); }
  };
  struct Staged {
    std::string records;
    std::optional<LogPosition> position;  // when it changes by more than their size
    bool moves = false;
    bool writer = false;
  };

  ReplicationLog(WriterRole& role, const ReplicationLogOptions& options, LogPosition position);
  void stage_records(std::string records, EngineBatch& batch);
  void append(uint64_t begin, std::string records);
  void cut(const LogPosition& to);
  void trim();
  uint64_t begin_locked() const;

  WriterRole& role_;
  std::atomic<uint64_t> offset_{0};
  std::atomic<HlcStamp> whole_rows_up_to_{0};  // the greatest of whole_rows_

  // Guarded by the keyspace's lock.
  LogRecordBuilder builder_;
  Staged staged_;

  mutable std::mutex mutex_;  // guards all below
  ReplicationLogOptions options_;
  LogPosition position_;
  std::deque<Segment> backlog_;  // adjacent; the last ends at position_.offset
  uint64_t held_bytes_ = 0;
  uint64_t patches_end_ = 0;              // no record from this offset on has a patch
  std::multiset<uint64_t> readers_;       // where each LogReader stands
  std::multiset<uint64_t> near_readers_;  // and each that is of this site
  std::multiset<uint64_t> applied_;       // what those have told of their replicas
  std::multiset<HlcStamp> whole_rows_;    // the stamp of each WholeRows
};

/// While it exists, the writer logs a row whole if the row had no greater stamp than `up_to` before. With
/// the store's latest stamp, that is the first change of each row. A commit that is under way when it is
/// made may not heed it. Any thread. Must be gone before its log.
class WholeRows {
 public:
  explicit WholeRows(ReplicationLog& log, HlcStamp up_to = UINT64_MAX);
  ~WholeRows();
  WholeRows(const WholeRows&) = delete;
  WholeRows& operator=(const WholeRows&) = delete;

 private:
  ReplicationLog& log_;
  const HlcStamp up_to_;
};

/// Reads the log on and on, and holds it back from dropping what it has yet to read, within bounds.
/// One thread at a time. Must be gone before its log.
class LogReader {
 public:
  /// Background writes wait a little for a reader of this site, and never for another site.
  enum class For : uint8_t { kThisSite, kOtherSite };

  LogReader(ReplicationLog& log, uint64_t offset, For whom = For::kThisSite);
  ~LogReader();
  LogReader(const LogReader&) = delete;
  LogReader& operator=(const LogReader&) = delete;

  uint64_t offset() const { return offset_; }
  /// As ReplicationLog::read(), and goes on behind what it gave.
  Result<std::string> read(size_t max_bytes);
  /// The replica that it reads for has applied the log up to there.
  void note_applied(uint64_t offset);

 private:
  // With the log's mutex held.
  void enter();
  void leave();

  ReplicationLog& log_;
  uint64_t offset_;
  const For whom_;
  std::optional<uint64_t> applied_;
};

}  // namespace syntropy
