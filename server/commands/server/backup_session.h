// BackupSession: what BACKUP OPEN begins on a connection. It has the rows of the node's slots as of one
// moment, and may follow all later commits (docs/internals/backup-format.md). It reads those from the write-ahead
// log (backup_log_reader.h), and keeps the log on disk until the client has taken them.
//
// A replica can stand by: it keeps the log from where the archive ends. If it is promoted, the archiver goes on
// with that log.
//
// The log doesn't say which slots the shard had. So the session looks at the routing with each commit, and notes
// the offsets at which the slots change.
//
// Invariant: take_changes() gives every commit since that moment, in order, or fails from then on.
// After resume(), that moment is the given point.
//
// Thread safety: one command at a time, beside commits and tend() on any thread.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>

#include "server/commands/server/backup_kept_log.h"
#include "server/commands/server/backup_log_reader.h"
#include "server/execution/command.h"
#include "server/execution/context.h"
#include "server/services/replica_feed.h"
#include "storage/base/slot_ranges.h"
#include "storage/engine/commit_log.h"
#include "storage/keyspace/commit/row_changes.h"
#include "storage/keyspace/spool/spool_table.h"
#include "storage/log/backup_item.h"

namespace syntropy {

struct Routing;

std::span<const CommandSpec> backup_commands();

class BackupSession final : public ReplicaFeed::Tap, private LogListener {
 public:
  /// If more of the log waits for the client, spools are slowed down, unless it has taken none for kBrakeTimeoutMs.
  static constexpr size_t kBrakeBytes = size_t{16} << 20;
  static constexpr uint64_t kBrakeTimeoutMs = 10'000;

  enum class Mode : uint8_t {
    kRows,     // follows no commits
    kFollow,   // follows them until the node is a replica
    kStandby,  // on a replica, without rows; resume() makes it kFollow
  };

  struct Start {
    uint64_t time_ms = 0;  // Unix time
    LogPoint point;        // of the log, at that moment
    SlotRanges slots;
    std::string items;  // the numbers of the databases, and the libraries of functions
  };
  struct Changes {
    std::string items;
    uint64_t complete_ms = 0;  // all commits up to this Unix time have been given; 0: unknown
    bool has_more = false;
    LogPoint point;    // behind these commits
    SlotRanges slots;  // of these commits
  };
  struct Standing {
    uint64_t offset = 0;  // where the standby's log ends
    bool is_primary = false;
  };

  /// The slots that a session in that mode would begin with now. kUnavailable says why there is none.
  static Result<SlotRanges> served_slots(const ServerContext& server, Mode mode);

  /// Use open(), or a null client and open_rows().
  BackupSession(ServerContext& server, std::shared_ptr<Client> client)
      : server_(server), keyspace_(server.keyspace), client_(std::move(client)) {}
  ~BackupSession() override;
  BackupSession(const BackupSession&) = delete;
  BackupSession& operator=(const BackupSession&) = delete;
  /// Replaces the client's session. Errors: those of served_slots() and of the engine. Reads the disk.
  static Result<Start> open(ServerContext& server, uint64_t client, Mode mode);
  /// For a session without a client, which follows no commits. `frozen` is called at the moment of the rows,
  /// while nothing is committed. Errors as open().
  Result<Start> open_rows(const std::function<void(Start&)>& frozen);
  /// Null if the client has none.
  static std::shared_ptr<BackupSession> of(const ServerContext& server, uint64_t client);

  /// Reads about 1 MiB of the rows from `from` on, before `to`. `hashes`: u64 each, of rows that the
  /// client has. kInvalidArgument after close_rows(); kCorruption if a row is damaged.
  Result<BackupPage> read_rows(std::string_view from, std::string_view to, std::string_view hashes);
  /// Lets the engine remove what was replaced since the start.
  void close_rows() { rows_ = {}; }
  /// The oldest changes, about 8 MiB at most. The error says why the session follows no more. Reads the disk.
  Result<Changes> take_changes();
  /// Of a standby: the archive has the commits up to that offset, so their log may go. Errors as take_changes().
  Result<Standing> keep_from(uint64_t offset);
  /// Of a standby that was promoted: goes on behind `from`, where the shard had `slots`. kUnavailable:
  /// this node's log doesn't continue there.
  Status resume(const LogPoint& from, const SlotRanges& slots);

  void tend() override;

 private:
  /// The commits from `offset` on are of these slots.
  struct SlotChange {
    uint64_t offset = 0;
    uint64_t time_ms = 0;  // Unix time
    SlotRanges slots = {};
  };

  void applied(const AppliedCommit& commit) override;
  bool belongs_in_backup(const RowKeyView& key, const RowView& row, std::string_view row_key) const;
  Status freeze(const std::function<Status()>& begin, Start* start);
  Status begin(Mode mode, Start* start);
  Status listen_to_log();
  // With the mutex held.
  void update_brake();
  bool is_following();
  void check_routing(const Routing& routing);
  Status end_following(Status why);
  Status why_ended() const;

  ServerContext& server_;
  Keyspace& keyspace_;  // it outlives the feed, which may hold this session longer than the context
  const std::shared_ptr<Client> client_;
  FrozenRows rows_;
  SlotRanges saved_slots_;  // of rows_
  uint64_t started_ms_ = 0;
  /// Set while the session is a listener of the log, and is counted in KeyInterest::in_archive.
  std::optional<KeptLog> kept_;
  std::optional<ArchiveReader> reader_;  // only for commands; unset while it stands by

  std::mutex mutex_;  // guards all below; commits wait for it, so it is never held over a read
  Mode mode_ = Mode::kRows;
  Status ended_;             // ok while it follows
  bool is_demoted_ = false;  // it has ended, and the commits up to seen_ are still given out
  uint64_t seen_ = 0;        // offset: the routing was looked at for all commits up to here
  SlotRanges slots_;         // at seen_
  std::deque<SlotChange> slot_changes_;  // that the reader has yet to reach
  uint64_t same_slots_from_ = 0;         // of a standby: the offset since which it knows of slots_
  std::optional<uint64_t> checked_;      // serial of the last Routing in which the node had slots_
  uint64_t taken_ = 0;                   // offset up to which the client has taken the commits
  uint64_t taken_ms_ = 0;                // Unix time at which it last took some
  std::optional<SpoolTable::Brake> brake_;
};

}  // namespace syntropy
