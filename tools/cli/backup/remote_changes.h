// RemoteChanges: takes the commits from the shards' primaries, and has their replicas stand by. If a standby
// is promoted, the changes go on with its record.
//
// Thread safety: one thread.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "tools/cli/backup/archive_order.h"
#include "tools/cli/backup/backup_link.h"
#include "tools/cli/topology.h"

namespace syntropy {

/// The sessions that one backup has opened. The fields are as in FrozenShards.
struct OpenedShards {
  uint64_t time_ms = 0;
  uint64_t held_us = 0;
  Topology topology;
  std::vector<BackupShard> shards;
  std::vector<std::shared_ptr<BackupLink>> links;  // in the same order
  std::vector<LogPoint> points;                    // likewise
};

class RemoteChanges final : public ChangeSource {
 public:
  /// `frozen` was opened for recording, for the backup with that number.
  RemoteChanges(const OpenedShards& frozen, uint64_t number, BackupReport report);

  std::vector<Commits> poll(Round round, ArchiveEvents& events) override;
  bool is_behind() const override { return is_behind_; }
  uint64_t reach_ms() const override { return order_.reach_ms(); }
  std::string trouble() const override;

 private:
  struct Shard {
    std::shared_ptr<BackupLink> primary;  // null: it has failed
    std::string address;                  // of the primary
    std::vector<std::shared_ptr<BackupLink>> standbys = {};
    std::string failure = {};
    uint64_t failed_ms = 0;
    uint64_t sure_ms = 0;  // when the primary last knew that it was not replaced
    /// The time of a mass deletion that the primary had noticed before the backup; 0: none.
    std::optional<uint64_t> old_deletion_ms = {};
  };

  void fetch(size_t index, ArchiveEvents& events);
  void fail(size_t index, std::string why);
  void ask_standbys(size_t index);
  void look_around();
  void add_standbys(Shard& shard, const std::vector<NodeAddress>& replicas);

  const uint64_t number_;
  const uint64_t begun_ms_;  // Unix time of the backup
  const uint64_t timeout_ms_;
  const BackupReport report_;
  TopologyFinder finder_;
  std::vector<Shard> shards_;
  ArchiveOrder order_;
  std::set<std::string> known_;               // addresses that are no new primaries
  std::map<std::string, uint64_t> retry_ms_;  // by address: when a replica is asked again
  std::string new_primary_;                   // the address of one that has no session
  // Steady times.
  uint64_t polled_ms_ = 0;
  uint64_t looked_ms_ = 0;
  uint64_t all_owned_ms_;  // when each slot last had an owner
  bool is_behind_ = false;
};

}  // namespace syntropy
