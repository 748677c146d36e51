// BackupSource: finds the primaries of a node or cluster, and freezes their rows at one moment.
//
// Writes are held on all primaries before the first one is frozen, and released after the last one.
// So if the backup has a write, it has every write that was acknowledged before that one was sent.
//
// Errors name the node. kUnavailable: trying again may help.
//
// Thread safety: one thread.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "storage/base/log_point.h"
#include "tools/cli/backup/backup_catalog.h"
#include "tools/cli/backup/backup_reader.h"
#include "tools/cli/topology.h"

namespace syntropy {

/// The connection to one node. The node's session ends with it.
class BackupLink {
 public:
  static Result<std::shared_ptr<BackupLink>> open(const NodeAddress& address);
  BackupLink(std::string address, NodeConnection connection)
      : address_(std::move(address)), connection_(std::move(connection)) {}

  /// The reply, which is no error and has at least so many elements. Once the connection has failed,
  /// all calls fail.
  Result<RespReply> ask(const RespCommand& command, size_t elements = 0);
  /// Sends BACKUP OPEN, and returns its reply of three elements at least. `mode`: its first argument, or
  /// empty. It tells the node which format this tool reads.
  Result<RespReply> open_session(std::string_view mode);
  /// After open_session(): whether the node knows kElementBackupFormat.
  bool knows_elements() const { return knows_elements_; }
  void set_timeout_s(double timeout_s) { connection_.set_timeout_s(timeout_s); }
  const std::string& address() const { return address_; }

 private:
  std::string address_;
  NodeConnection connection_;
  Status broken_;
  bool knows_elements_ = false;
};

struct FrozenShards {
  uint64_t time_ms = 0;  // Unix time, by the clock that is furthest ahead
  uint64_t held_us = 0;  // how long writes were held; 0 with one shard
  Topology topology;
  /// For an archive, primaries without slots come behind the others: slots may move to them.
  std::vector<BackupShard> shards;
  std::vector<std::shared_ptr<BackupLink>> links;  // in the same order
  std::vector<LogPoint> points;                    // likewise
};

class BackupSource {
 public:
  /// The password and the TLS options of `address` are used for all nodes. `records`: the nodes keep
  /// later commits for BACKUP CHANGES.
  BackupSource(const NodeAddress& address, bool records)
      : finder_(address, {.lists_slotless = true}), records_(records) {}

  /// kIncomplete: the nodes were so slow that writes went on too early.
  Result<FrozenShards> freeze();
  /// Tells all nodes that can be reached of the newest moment that is saved.
  void announce(uint64_t time_ms);
  /// Whether any node has ever answered.
  bool was_reached() const { return finder_.was_reached(); }

 private:
  TopologyFinder finder_;
  const bool records_;
};

/// The lines of ACL LIST. kInvalidArgument: the tool's user may not ask.
Result<std::vector<std::string>> list_users(BackupLink& link);

/// Writes how the frozen rows differ from `known` to `file`, and adds to the keys and digest of `backup`.
Status copy_backup_rows(FrozenShards& frozen, BackupRows known, BlockWriter& file,
                        const BackupPulse& pulse, Backup* backup);

}  // namespace syntropy
