// RestoreTarget: writes restored keys to a node or cluster, by ordinary commands.
//
// A key is written by one RESTORE. A large hash, set, sorted set or list then gets its further elements
// in steps, so its size has no limit. Until its last step, a marker key says that it is unfinished. So a
// later restore doesn't take what an interrupted one has left for a key that exists.
//
// Errors are those of RespRouter. A key that a node refuses is counted, and is no error. While the
// cluster is down, a slot moves or a node loads, commands are repeated: kUnavailable after a minute.
//
// Thread safety: one thread.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "server/protocol/rdb/rdb_value.h"
#include "tools/cli/backup/restored_value.h"
#include "tools/cli/resp_router.h"

namespace syntropy {

class RestoreTarget {
 public:
  struct Counts {
    uint64_t written = 0;
    uint64_t kept = 0;                   // existed, and were not replaced
    std::vector<std::string> kept_keys;  // the first ten, quoted
    uint64_t failed = 0;                 // keys, libraries and users
    std::vector<std::string> failures;   // the first ten, with their reasons
  };

  /// Keys of one database that have their turn behind them.
  struct Batch {
    std::vector<std::string_view> written;
    std::vector<std::string_view> kept;
  };
  /// The keys are valid during the call. An error ends the restore.
  using Observer = std::function<Status(uint16_t db, const Batch& batch)>;

  /// What becomes of keys and libraries that exist.
  enum class Existing : uint8_t {
    kUnexpected,  // they stay; a library counts as failed
    kKeep,        // they stay
    kReplace,
  };

  RestoreTarget(NodeAddress address, Existing existing)
      : address_(std::move(address)), existing_(existing) {}

  /// How many keys the database has on all primaries. kInvalidArgument if there is no such database.
  Result<uint64_t> key_count(uint16_t db);
  /// Loads it on every primary.
  Status load_library(const std::string& code);
  /// Makes the feed on every primary, and gives it the stream that was restored under its name.
  Status create_feed(const std::string& definition);
  /// Defines the users by their lines of ACL LIST. It may change the password that this tool needs, so
  /// it is the last call. A user that is refused counts as failed.
  Status set_users(const std::vector<std::string>& lines);
  /// Writes the value at `key`, at the latest in flush().
  Status write(uint16_t db, const std::string& key, const RestoredValue& value);
  Status flush();
  const Counts& counts() const { return counts_; }
  void set_observer(Observer observer) { observer_ = std::move(observer); }

  /// The connections to the database. They live as long as this.
  Result<RespRouter*> router(uint16_t db);
  /// Sends commands whose second word is their key, and repeats those that are refused for a passing reason.
  /// Of the commands of one key, all but the first must do no harm if they run twice.
  Result<std::vector<RespReply>> ask_all(uint16_t db, const std::vector<RespCommand>& commands);

 private:
  Result<RespReply> ask(uint16_t db, const RespCommand& command);
  Result<bool> begin_steps(uint16_t db, const std::string& key, const ValueContent& first);
  Result<bool> send_step(uint16_t db, const std::vector<RespCommand>& commands);
  bool was_taken(const std::string& key, const RespReply& reply);
  void note_kept(const std::string& key);
  void note_failure(const std::string& name, std::string_view why);

  const NodeAddress address_;
  const Existing existing_;
  std::map<uint16_t, RespRouter> routers_;                // by database
  std::map<uint16_t, std::vector<RespCommand>> batches_;  // the same
  size_t batched_bytes_ = 0;
  Counts counts_;
  Observer observer_ = [](uint16_t, const Batch&) { return Status(); };
};

}  // namespace syntropy
