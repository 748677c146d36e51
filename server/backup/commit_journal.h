// CommitJournal: the commits of this node that the archive may still lack, as backup items.
//
// Each member with `backup-to` keeps one, whatever its role is. An entry is written before its commit, so the
// journal outlasts a kill of the process. Whichever member is the primary reads its own journal from where
// the archive ends. So one rule covers a failover, a restart, and a bucket that was away.
//
// Commits are named by their offsets in the replication log. A standalone node has no log. It counts its
// commits, under a lineage that ends with the process.
//
// Invariant: the rows as of an offset from begin on, and the entries behind it, give the present rows. When
// rows change outside the log, the journal begins anew, and its readers fail.
//
// Thread safety: any thread, beside commits on any thread.
#pragma once

#include <cstdint>
#include <mutex>
#include <optional>
#include <string>

#include "server/backup/journal_files.h"
#include "server/commands/server/row_recorder.h"
#include "server/execution/context.h"
#include "storage/engine/lineage.h"
#include "storage/keyspace/commit/commit_listener.h"

namespace syntropy {

class CommitJournal final : public CommitListener {
 public:
  /// Beyond this, the oldest commits are dropped. They go earlier if the disk is full.
  static constexpr uint64_t kMaxBytes = uint64_t{1} << 30;

  /// Where a reader stands.
  struct Cursor {
    LogPoint point;
    uint64_t generation = 0;            // of the journal
    uint64_t floor_ms = 0;              // no commit is given an earlier Unix time
    std::optional<uint64_t> file = {};  // JournalFiles::File::begin; unset: it must be looked up
    uint64_t position = 0;              // in that file
  };
  struct Chunk {
    std::string items = {};
    uint64_t complete_ms = 0;  // all commits up to this Unix time were read; 0: not known
    bool has_more = false;
  };

  /// Call it while nothing is committed, and add the listener at that moment. The folder exists. `server`
  /// must outlive all calls.
  CommitJournal(const ServerContext& server, std::string folder);

  /// Behind the last commit. Call it while nothing is committed.
  Cursor cursor_at_end();
  /// kUnavailable says why the journal doesn't go on from that point.
  Result<Cursor> cursor_at(const LogPoint& point);
  /// The next commits that end at or before the offset `committed`, about 8 MiB at most.
  /// The error says why the cursor is of no more use.
  Result<Chunk> read(Cursor* cursor, uint64_t committed);
  /// The archive has all commits up to that offset.
  void discard_up_to(uint64_t offset);
  uint64_t bytes() const;

  void committing(const CommitView& commit) override;
  void committed(const CommitView& commit, bool written) override;
  void rows_reset(KilledRows killed) override;

 private:
  /// What committed() does for the commit that is under way.
  enum class Pending : uint8_t { kNothing, kConfirm, kCarry, kSkip };

  LogPosition position() const;
  // With the mutex held.
  void catch_up();
  void advance_clock();
  void begin_anew(uint64_t offset, std::string why);
  bool has_rows_beyond_log();

  const ServerContext& server_;
  const LineageId own_lineage_;  // without a log

  mutable std::mutex mutex_;  // guards all below
  JournalFiles files_;
  RowRecorder recorder_;
  uint64_t generation_ = 0;  // grows when it begins anew
  std::string why_anew_;
  bool may_owe_rows_ = true;  // rows have come by comparison, and the log may be behind them
  bool has_hole_ =
      false;  // the rows at the journal's end differ from those of the log at that offset
  uint64_t now_ms_ = 0;  // Unix time that never goes back
  Pending pending_ = Pending::kNothing;
  uint64_t pending_end_ = 0;
  uint64_t pending_ms_ = 0;
  std::string items_;         // of the commit that is under way, behind the carried ones
  size_t carried_bytes_ = 0;  // items of a primary's commits that the log doesn't have
};

}  // namespace syntropy
