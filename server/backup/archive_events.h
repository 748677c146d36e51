// ArchiveEvents: the flushes and mass deletions in an archive, for `backup list` and `restore --before`.
//
// FLUSHALL reaches the shards of a cluster one after the other. So what happens on several shards within
// a few seconds is one event, with the earliest time.
//
// Thread safety: none. No I/O.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <span>
#include <string>
#include <vector>

#include "server/backup/backup_catalog.h"
#include "storage/log/backup_item.h"

namespace syntropy {

class ArchiveEvents {
 public:
  /// Only the newest ones are kept.
  static constexpr size_t kMaxEvents = 1000;

  /// `earlier`: those that the archive of a single shard has already.
  explicit ArchiveEvents(const std::vector<ArchiveEvent>& earlier = {});

  /// Takes the items of a shard in their order, beginning with those of the manifest.
  void note_items(size_t shard, std::span<const BackupItem> items);
  /// The shard's keys have fallen by `keys` since `before_ms`. It may be told again, with more keys.
  void note_mass_deletion(size_t shard, uint64_t before_ms, uint64_t keys);

  /// In the order in which they were found.
  std::vector<ArchiveEvent> events() const;

 private:
  struct Found {
    ArchiveEvent event;
    std::map<size_t, uint64_t> times_ms;  // by shard
    std::map<size_t, uint64_t> keys;      // by shard
  };

  Found& find_or_add(size_t shard, ArchiveEvent::Kind kind, uint64_t time_ms);

  std::map<size_t, std::string> databases_;  // by shard, as in BackupItem
  std::vector<Found> found_;
};

}  // namespace syntropy
