// BackupSource: where a backup gets its rows, and an archive its changes. The tool asks nodes over the
// network (tools/cli/backup/remote_source.h). A node with `backup-to` asks itself (node_source.h).
//
// Errors name the node. kUnavailable: trying again may help.
//
// Thread safety: one thread, but freeze() may run beside the calls of an earlier ChangeSource.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "server/backup/archive_events.h"
#include "server/backup/backup_catalog.h"
#include "storage/log/backup_item.h"

namespace syntropy {

/// Gets a line for each event.
using BackupReport = std::function<void(const std::string&)>;

/// The rows of one shard as of one moment.
class FrozenShard {
 public:
  virtual ~FrozenShard() = default;

  /// Some rows from `from` on, before `to`. `hashes`: u64 each, of rows that the caller has.
  virtual Result<BackupPage> read_rows(const std::string& from, const std::string& to,
                                       const std::string& hashes) = 0;
  /// Lets the node remove what was replaced since that moment.
  virtual Status close_rows() = 0;
  /// The lines of ACL LIST. kInvalidArgument: the caller may not ask.
  virtual Result<std::vector<std::string>> list_users() = 0;
  /// For the time in which other shards are copied.
  virtual void keep_alive() {}
};

/// The commits that follow one moment. Its failures show only in trouble().
class ChangeSource {
 public:
  struct Commits {
    size_t shard = 0;
    std::string items;
  };
  /// An archive ends with one kEnding round, and then with kFinal ones, in which no commit waits for a replica.
  enum class Round : uint8_t { kUsual, kEnding, kFinal };

  virtual ~ChangeSource() = default;

  /// The commits that may go into the archive now, in their order. Mass deletions are noted in `events`.
  virtual std::vector<Commits> poll(Round round, ArchiveEvents& events) = 0;
  /// Whether the last poll has left commits that it could have taken.
  virtual bool is_behind() const = 0;
  /// The polls have given all commits up to this Unix time; 0: not known.
  virtual uint64_t reach_ms() const = 0;
  /// Behind the commits that the polls have given. Unset: no other writer can go on from there.
  virtual std::optional<LogPoint> point() const { return std::nullopt; }
  /// Why a new backup is needed; empty: none is. A failover may still end the trouble.
  virtual std::string trouble() const = 0;
};

struct FrozenShards {
  uint64_t time_ms = 0;  // Unix time, by the clock that is furthest ahead
  uint64_t held_us = 0;  // how long writes were held; 0 with one shard
  /// For an archive, primaries without slots come behind the others: slots may move to them.
  std::vector<BackupShard> shards;
  std::vector<std::shared_ptr<FrozenShard>> rows;  // in the same order
  std::unique_ptr<ChangeSource> changes;           // null unless the source archives
};

/// Which moments can't be restored any more, because files are gone or damaged.
enum class BackupLoss : uint8_t { kNewest, kOlder };

class BackupSource {
 public:
  virtual ~BackupSource() = default;

  /// For the backup with that number. kIncomplete: the nodes were so slow that writes went on too early.
  virtual Result<FrozenShards> freeze(uint64_t number) = 0;
  /// The changes behind the end of that backup's archive, without rows. kNotFound: this kind of source
  /// continues no archive. Other errors say why it can't continue this one.
  virtual Result<FrozenShards> resume(const Backup& /*backup*/) { return Status::not_found(""); }
  /// Tells all nodes that can be reached how far the newest backup and its archive reach.
  virtual void announce(const Backup& newest) = 0;
  /// Reports the loss. For kNewest, it takes back at all nodes what announce() has told them.
  virtual void announce_loss(const Status& why, BackupLoss loss) = 0;
  /// Whether any node has ever answered.
  virtual bool was_reached() const { return true; }
};

}  // namespace syntropy
