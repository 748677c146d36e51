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
#include <string>
#include <vector>

#include "server/protocol/client/node_connection.h"
#include "tools/cli/backup/backup_catalog.h"
#include "tools/cli/backup/backup_reader.h"

namespace syntropy {

/// The connection to one primary. The node's session ends with it.
class BackupLink {
 public:
  BackupLink(std::string address, NodeConnection connection)
      : address_(std::move(address)), connection_(std::move(connection)) {}

  /// The reply, which is no error and has at least so many elements. Once the connection has failed,
  /// all calls fail.
  Result<RespReply> ask(const RespCommand& command, size_t elements = 0);
  const std::string& address() const { return address_; }

 private:
  std::string address_;
  NodeConnection connection_;
  Status broken_;
};

struct FrozenShards {
  uint64_t time_ms = 0;  // Unix time, by the clock that is furthest ahead
  uint64_t held_us = 0;  // how long writes were held; 0 with one shard
  std::vector<BackupShard> shards;
  std::vector<BackupLink> links;  // in the same order
};

class BackupSource {
 public:
  /// The password and the TLS options of `address` are used for all nodes.
  explicit BackupSource(const NodeAddress& address) : given_(address), seeds_{address} {}

  /// `records`: the nodes keep later commits for BACKUP CHANGES. kIncomplete: the nodes were so slow
  /// that writes went on too early.
  Result<FrozenShards> freeze(bool records);
  /// Whether any node has ever answered.
  bool was_reached() const { return was_reached_; }

 private:
  Result<std::vector<NodeAddress>> ask_primaries(const NodeAddress& seed);
  Result<std::vector<NodeAddress>> ask_set(const NodeAddress& seed, BackupLink& link);
  Result<std::vector<NodeAddress>> find_primaries();

  const NodeAddress given_;
  std::vector<NodeAddress> seeds_;  // the nodes that can be asked for the slots
  size_t turn_ = 0;
  bool was_reached_ = false;
  bool is_cluster_ = false;
};

/// Writes how the frozen rows differ from `known` to `file`, and adds to the keys and digest of `backup`.
Status copy_backup_rows(FrozenShards& frozen, BackupRows known, BlockWriter& file,
                        const BackupPulse& pulse, Backup* backup);

}  // namespace syntropy
