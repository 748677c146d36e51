// Archiver: writes the changes that follow one backup. It takes the commits from the shards' primaries,
// and has their replicas stand by. If a standby is promoted, the archive goes on with its record.
//
// Its functions return the folder's errors. Those of nodes only show in trouble().
//
// Thread safety: one thread.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "tools/cli/backup/archive_events.h"
#include "tools/cli/backup/archive_order.h"
#include "tools/cli/backup/backup_source.h"

namespace syntropy {

class Archiver {
 public:
  using Tell = std::function<void(const std::string&)>;
  static constexpr uint64_t kPollMs = 100;

  /// `frozen` was opened for recording. `folder` and `tell` must outlive this.
  Archiver(BackupFolder& folder, uint64_t number, BlockWriter changes, const FrozenShards& frozen,
           const Tell& tell);

  /// Fetches and saves changes if that is due.
  Status tend();
  /// Fetches and saves the changes that wait now. The last call but for the getters.
  Status finish();

  bool is_behind() const { return is_behind_; }
  /// Why a new backup is needed; empty: none is. A failover may still end the trouble.
  std::string trouble() const;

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

  void fetch(size_t index);
  void fail(size_t index, std::string why);
  void ask_standbys(size_t index);
  void look_around();
  void add_standbys(Shard& shard, const std::vector<NodeAddress>& replicas);
  Status poll(bool is_final);
  Status save();

  BackupFolder& folder_;
  const uint64_t number_;
  const uint64_t begun_ms_;  // Unix time of the backup
  const uint64_t timeout_ms_;
  const Tell& tell_;
  BlockWriter changes_;
  TopologyFinder finder_;
  bool looks_around_ = true;  // until finish(): even a standalone node may get replicas
  std::vector<Shard> shards_;
  ArchiveOrder order_;
  ArchiveEvents events_;
  std::set<std::string> known_;               // addresses that are no new primaries
  std::map<std::string, uint64_t> retry_ms_;  // by address: when a replica is asked again
  std::string new_primary_;                   // the address of one that has no session
  uint64_t newest_change_ms_ = 0;             // no written change is later, on the nodes' clocks
  uint64_t marked_ms_ = 0;                    // the marks in the file reach this far
  // Steady times.
  uint64_t polled_ms_ = 0;
  uint64_t saved_ms_ = 0;
  uint64_t looked_ms_ = 0;
  uint64_t all_owned_ms_;  // when each slot last had an owner
  bool is_behind_ = false;
};

}  // namespace syntropy
