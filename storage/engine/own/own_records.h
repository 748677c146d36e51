// OwnRecords: the records that belong to one node, such as its id, its votes and its writer id. They are not in
// the write-ahead log, because all members of a shard have the same log, and a follower can't write to it.
// They are few and small, so all of them are in memory. docs/internals/row-format.md lists them.
//
// Each write appends one entry to the file (own_format.h), and syncs it. So it costs what it changes. The file is
// replaced by a single entry with all records at the first write of a process, after an error, and when it is long.
//
// A node that has lost a vote may vote twice. So two things outside the file know the serial of a late entry:
//
//   the synced mark   is written after each sync. It shows a file that is cut, damaged or older.
//   the anchor        is a record in the tables, written with the first entry and at a clean stop. It shows
//                     a file that is lost or older together with its mark.
//
// Invariants
//   1. get() shows only what is durable.
//   2. No write() succeeds before the anchor is durable. So a file beside tables without an anchor is ignored:
//      nobody has relied on it, or it is left from a store that was removed.
//   3. Serials only grow, also over a salvage.
//
// Thread safety: any thread. Writes take turns. get() and add_activity() never wait for the disk.
#pragma once

#include <atomic>
#include <cstdint>
#include <mutex>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "storage/engine/engine.h"
#include "storage/engine/own/own_file.h"
#include "storage/engine/own/own_format.h"
#include "storage/engine/wal/disk_timer.h"

namespace syntropy {

class OwnRecords {
 public:
  /// The file is replaced when so many bytes were appended, and more than it began with.
  static constexpr uint64_t kMaxAppendedBytes = uint64_t{256} << 10;

  enum class Mode : uint8_t {
    kReadOnly,  // changes nothing. If the file is unsound, get() returns the error, and open() doesn't
    kStrict,   // refuses a file that is lost, damaged or older than the store
    kSalvage,  // keeps what is left of such a file; the caller makes the node a recovering one
  };

  /// Both outlive this. `tables` are those below the log.
  OwnRecords(OwnFile& file, Engine& tables) : file_(file), tables_(tables) {}

  /// Call it once, before all else. `store` shows the tables together with the log, and has started. A store
  /// of an older version has the records among its others, and they are moved out of it.
  /// kCorruption says what is wrong with the file, and what to do. Other errors are the disk's.
  Status open(Engine& store, Mode mode);

  /// As Engine::get_own().
  Result<std::optional<std::string>> get(std::string_view name) const;
  /// As Engine::write_own(). kUnavailable: the records are read-only. Other errors are the disk's.
  Status write(std::span<const OwnChange> changes);

  /// Copies the records into a checkpoint. Call it after the tables were copied, so that the file is not older
  /// than their anchor, and before the log is, so that no record is there without the commits before it.
  Status copy_to(const std::string& dir) const;
  /// At a clean stop: brings the anchor up to date. The caller syncs the tables. Errors are theirs.
  Status update_anchor();

  /// The activity of the log, together with that of this file.
  DiskActivity add_activity(DiskActivity of_log) const;

 private:
  // Under write_mutex_.
  Status load(Engine& store, Mode mode);
  Status rebuild(Engine& store, Mode mode);
  Status store_entry(std::span<const OwnChange> changes);
  Status create_anchor(EngineBatch& batch);

  OwnFile& file_;
  Engine& tables_;

  std::mutex write_mutex_;  // one write at a time; guards the next block
  bool is_read_only_ = true;
  uint64_t last_serial_ = 0;    // that any entry may have, also one whose write has failed
  uint64_t anchor_serial_ = 0;  // 0: the tables have no durable anchor
  uint64_t room_bytes_ = 0;     // for appends; 0: the next write replaces the file
  bool is_in_doubt_ = false;    // the file may have the changes of a write that has failed

  mutable std::mutex records_mutex_;  // guards the next block; a change also needs write_mutex_
  OwnImage image_;
  Status damage_;  // of a read-only store

  DiskTimer timer_;
  std::atomic<uint64_t> syncs_{0};
  std::atomic<uint64_t> last_sync_ms_{0};
  mutable std::atomic<uint64_t> seen_log_syncs_{0};  // by the last add_activity()
  mutable std::atomic<bool> has_last_sync_{
      false};  // no sync of the log was seen since this file's last one
};

}  // namespace syntropy
