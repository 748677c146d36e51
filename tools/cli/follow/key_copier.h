// KeyCopier: brings to the target of `syntropy follow` what a ChangeTracker asks for, and the keys of the
// source's dumps.
//
// Errors are those of MoveEnd. After one, the caller must have the tracker doubt(). A key that the target
// can't hold is kInvalidArgument, unless it may be left out.
//
// Thread safety: one thread.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "server/protocol/rdb/rdb_reader.h"
#include "tools/cli/follow/change_tracker.h"
#include "tools/cli/follow/move_end.h"

namespace syntropy {

class KeyCopier {
 public:
  /// The number of the stream with that id of replication, if it is being read.
  using StreamOfId = std::function<std::optional<uint64_t>(const std::string& id)>;

  /// The references must outlive this.
  KeyCopier(MoveEnd& source, MoveEnd& target, ChangeTracker& tracker, bool leaves_out)
      : source_(source), target_(target), tracker_(tracker), leaves_out_(leaves_out) {}

  /// Queues a key of a dump, or a piece of it. `basis`: where the dump was made.
  void add_dumped(const RdbReader::Entry& entry, StreamPoint basis);
  bool is_queue_full() const;
  /// Sends the queue.
  Status flush();
  /// Forgets the queue, whose keys the tracker has as unconfirmed.
  void drop_queue();
  /// Sends the queue, the replays and the stale keys that are due.
  Status catch_up(bool is_urgent, const StreamOfId& stream_of_id);
  /// Gives the target's primaries the source's libraries of functions, and no others.
  Status copy_libraries();
  /// How far all that was sent has come.
  enum class Durability : uint8_t {
    kUnsynced,     // a primary of the target has yet to write it to its disk
    kOnPrimaries,  // a replica lacks some of it
    kOnReplicas,   // the primaries and all their replicas have it
  };
  /// A Redis may keep no data on disk, so it is never kUnsynced.
  Result<Durability> durability();

  /// `what` names it for people. kInvalidArgument unless it may be left out.
  Status leave_out(const DatabaseKey& key, const std::string& what);
  const std::set<DatabaseKey>& left_out() const { return left_out_; }
  uint64_t written_keys() const { return written_keys_; }

 private:
  struct Dumped {
    RespReply payload;
    ChangeTracker::Copy copy;
  };

  void queue(const DatabaseKey& key, RespCommand command, bool is_replay);
  Result<std::string> rebuild(const DatabaseKey& key);
  Status send(uint32_t db, size_t begin, size_t end);
  Result<std::vector<Dumped>> dump(const std::vector<DatabaseKey>& keys);
  Result<std::optional<Dumped>> dump_with_basis(const DatabaseKey& key,
                                                const StreamOfId& stream_of_id);
  Status copy(const std::vector<DatabaseKey>& keys, const StreamOfId& stream_of_id);

  MoveEnd& source_;
  MoveEnd& target_;
  ChangeTracker& tracker_;
  const bool leaves_out_;
  const SystemClock clock_{};
  // The queue.
  std::vector<DatabaseKey> keys_;
  std::vector<RespCommand> commands_;
  std::vector<bool> are_replays_;
  size_t queued_bytes_ = 0;
  std::set<DatabaseKey> left_out_;
  uint64_t written_keys_ = 0;
};

}  // namespace syntropy
