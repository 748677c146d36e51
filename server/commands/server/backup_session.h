// BackupSession: what BACKUP OPEN begins on a connection. It has the rows of the node's slots as of one
// moment, and may record all later commits (docs/backup-format.md).
//
// Invariant: take_changes() gives every commit since that moment, in order, or fails from then on.
//
// Thread safety: one command at a time, beside commits on any thread.
#pragma once

#include <cstdint>
#include <deque>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>

#include "server/execution/command.h"
#include "server/execution/context.h"
#include "storage/base/slot_ranges.h"
#include "storage/keyspace/commit/commit_listener.h"

namespace syntropy {

struct Routing;

std::span<const CommandSpec> backup_commands();

class BackupSession final : public CommitListener {
 public:
  /// If more changes than this wait for the client, the recording ends.
  static constexpr size_t kMostPendingBytes = size_t{256} << 20;

  struct Start {
    uint64_t time_ms = 0;  // Unix time
    SlotRanges slots;
    std::string items;  // the numbers of the databases, and the libraries of functions
  };
  struct Page {
    std::string next;     // the row key at which to go on; `to` at the end
    std::string items;    // the rows whose hashes were not given
    std::string found;    // for each given hash: '1' if a row of this page has it, else '0'
    uint64_t keys = 0;    // that are alive among all rows of the page
    uint64_t digest = 0;  // the sum of the hashes of all rows of the page
  };
  struct Changes {
    std::string items;
    uint64_t complete_ms = 0;  // all commits up to this Unix time have been given; 0: unknown
    bool has_more = false;
  };

  /// The slots that the node can back up now. kUnavailable says why there are none.
  static Result<SlotRanges> served_slots(const ServerContext& server);

  /// Use open().
  BackupSession(ServerContext& server, std::shared_ptr<Client> client)
      : server_(server), keyspace_(server.keyspace), client_(std::move(client)) {}
  ~BackupSession() override;
  BackupSession(const BackupSession&) = delete;
  BackupSession& operator=(const BackupSession&) = delete;
  /// Replaces the client's session. Errors: those of served_slots() and of the engine. Reads the disk.
  static Result<Start> open(ServerContext& server, uint64_t client, bool records);
  /// Null if the client has none.
  static std::shared_ptr<BackupSession> of(const ServerContext& server, uint64_t client);

  /// Reads about 1 MiB of the rows from `from` on, before `to`. `hashes`: u64 each, of rows that the
  /// client has. kInvalidArgument after close_rows(); kCorruption if a row is damaged.
  Result<Page> read_rows(std::string_view from, std::string_view to, std::string_view hashes) const;
  /// Lets the engine remove what was replaced since the start.
  void close_rows() { rows_ = {}; }
  /// The oldest changes, about 8 MiB at most. The error says why the recording has ended.
  Result<Changes> take_changes();

  void committing(const CommitView& commit) override;
  void committed(const CommitView& commit, bool written) override;
  void rows_reset(KilledRows killed) override;

 private:
  struct Chunk {
    uint64_t first_ms = 0;
    std::string items = {};
  };

  bool belongs_in_backup(const RowKeyView& key, const RowView& row, std::string_view row_key) const;
  // With the mutex held.
  bool is_recording();
  void end_recording(std::string why);

  ServerContext& server_;
  Keyspace& keyspace_;  // it outlives the feed, which may hold this session longer than the context
  const std::shared_ptr<Client> client_;
  SlotRanges slots_;
  FrozenRows rows_;
  uint64_t started_ms_ = 0;
  bool needs_whole_commands_ = false;  // counted in KeyInterest

  std::mutex mutex_;                        // guards all below
  Status ended_;                            // ok while it records
  std::shared_ptr<const Routing> checked_;  // the last one in which the node had slots_
  uint64_t now_ms_ = 0;                     // Unix time that never goes back
  std::string staged_;                      // of the commit that is under way
  std::deque<Chunk> pending_;
  size_t pending_bytes_ = 0;
};

}  // namespace syntropy
