// BackupSession: what BACKUP OPEN begins on a connection. It has the rows of the node's slots as of one
// moment, and may record all later commits (docs/internals/backup-format.md).
//
// A replica can stand by: it records too, and forgets what the archiver has from the primary. If it is
// promoted, the archiver goes on with its record.
//
// The record has patches (row_recorder.h) and the records of spools.
//
// Invariant: take_changes() gives every commit since that moment, in order, or fails from then on.
// After resume(), that moment is the given point of the replication log.
//
// Thread safety: one command at a time, beside commits on any thread.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>

#include "server/commands/server/commit_record.h"
#include "server/commands/server/row_recorder.h"
#include "server/execution/command.h"
#include "server/execution/context.h"
#include "storage/base/slot_ranges.h"
#include "storage/engine/lineage.h"
#include "storage/keyspace/commit/commit_listener.h"
#include "storage/keyspace/spool/spool_table.h"
#include "storage/log/backup_item.h"

namespace syntropy {

struct Routing;

std::span<const CommandSpec> backup_commands();

class BackupSession final : public CommitListener {
 public:
  /// If more changes than this wait for the client, the recording ends.
  static constexpr size_t kMostPendingBytes = size_t{256} << 20;
  /// If more than this wait, spools are slowed down, unless the client has taken none for kBrakeTimeoutMs.
  static constexpr size_t kBrakeBytes = size_t{16} << 20;
  static constexpr uint64_t kBrakeTimeoutMs = 10'000;

  enum class Mode : uint8_t {
    kRows,     // records nothing
    kFollow,   // records until the node is a replica
    kStandby,  // on a replica, without rows; resume() makes it kFollow
  };

  struct Start {
    uint64_t time_ms = 0;  // Unix time
    LogPoint point;        // of the replication log, if there is one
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
    uint64_t offset = 0;  // of the replication log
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
  /// For a session without a client, which records nothing. `frozen` is called at the moment of the rows,
  /// while nothing is committed. Errors as open().
  Result<Start> open_rows(const std::function<void(Start&)>& frozen);
  /// Null if the client has none.
  static std::shared_ptr<BackupSession> of(const ServerContext& server, uint64_t client);

  /// Reads about 1 MiB of the rows from `from` on, before `to`. `hashes`: u64 each, of rows that the
  /// client has. kInvalidArgument after close_rows(); kCorruption if a row is damaged.
  Result<BackupPage> read_rows(std::string_view from, std::string_view to, std::string_view hashes);
  /// Lets the engine remove what was replaced since the start.
  void close_rows() { rows_ = {}; }
  /// The oldest changes, about 8 MiB at most. The error says why the recording has ended.
  Result<Changes> take_changes();
  /// Of a standby: the archive has the commits up to `offset`, so they are forgotten. `slots`: those of the
  /// shard at that offset. Without them, the standby records whole rows. Errors as take_changes().
  Result<Standing> keep_from(uint64_t offset, const std::optional<SlotRanges>& slots);
  /// Of a standby that was promoted: goes on behind `from`, where the shard had `slots`. kUnavailable:
  /// this node's record doesn't continue there.
  Status resume(const LogPoint& from, const SlotRanges& slots);

  void committing(const CommitView& commit) override;
  void committed(const CommitView& commit, bool written) override;
  void rows_reset(KilledRows killed) override;

 private:
  bool belongs_in_backup(const RowKeyView& key, const RowView& row, std::string_view row_key) const;
  Status freeze(const std::function<Status()>& begin, Start* start);
  Status begin(Mode mode, Start* start);
  // With the mutex held.
  void update_brake();
  bool is_recording();
  void check_routing(const Routing& routing);
  void end_recording(std::string why);
  Status why_ended() const;
  LogPoint point_at(uint64_t offset);

  ServerContext& server_;
  Keyspace& keyspace_;  // it outlives the feed, which may hold this session longer than the context
  const std::shared_ptr<Client> client_;
  FrozenRows rows_;
  uint64_t started_ms_ = 0;
  bool needs_lone_patches_ = false;  // it began as a standby; counted in KeyInterest

  std::mutex mutex_;  // guards all below
  Mode mode_ = Mode::kRows;
  SlotRanges slots_;
  Status ended_;             // ok while it records
  bool is_demoted_ = false;  // it has ended, and the record is still given out
  LogPosition position_;     // as last seen while this node wrote the log
  uint64_t whole_from_ = 0;  // of a standby: the offset behind which its record lacks nothing
  bool is_abreast_ = false;  // of a standby: the archive has the rows that the log brings next
  std::optional<uint64_t> checked_;  // serial of the last Routing in which the node had slots_
  uint64_t now_ms_ = 0;              // Unix time that never goes back
  uint64_t taken_ms_ = 0;            // now_ms_ when the client last took changes
  std::string staged_;               // the items of the commit that is under way
  RowRecorder recorder_;
  CommitRecord record_;
  std::optional<SpoolTable::Brake> brake_;
};

}  // namespace syntropy
