// RestoreState: the keys and functions as of one restore point.
//
// The last archived version of a row replaces the backup's row. The changes are sorted in a temporary
// store (archived_rows.h), and values in parts in others (sorted_parts.h). So memory doesn't grow with the backup.
//
// Errors: those of server/backup/backup_reader.h, of the temporary stores, and of the callbacks.
//
// Thread safety: one thread.
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "server/backup/backup_reader.h"
#include "storage/keyspace/purge.h"
#include "tools/cli/backup/archived_rows.h"
#include "tools/cli/backup/restored_value.h"

namespace syntropy {

/// Which keys are restored. An unset field selects all.
struct RestoreSelection {
  std::optional<uint16_t> db;
  std::optional<SlotRanges> slots;  // not empty; must be set if `key` is
  std::optional<std::string> key;

  bool has_slot(uint16_t slot) const { return !slots || slots->contains(slot); }
};

class RestoreState {
 public:
  /// `db` is the number that clients use. The value is valid during the call.
  using Visitor = std::function<Status(uint16_t db, const RestoredValue& value)>;

  struct Survey {
    std::map<uint16_t, uint64_t>
        keys;              // by database; large collections count even if they are empty
    uint64_t expired = 0;  // keys that were alive at the restore point, and aren't now
  };

  /// `folder` must outlive this.
  RestoreState(const BackupFolder& folder, const RestorePoint& point, RestoreSelection selection,
               BackupPulse pulse)
      : folder_(folder),
        point_(point),
        selection_(std::move(selection)),
        pulse_(std::move(pulse)) {}
  /// Removes the temporary stores.
  ~RestoreState();

  /// The first call. Creates the temporary stores below `temp_dir`, and reads the changes.
  Status load(const std::string& temp_dir);
  /// Reads and checks all that for_each() will read.
  Result<Survey> survey();
  /// Visits the keys that haven't expired. Call it once. `with_feeds`: also the streams of feeds, if the
  /// backup has them; client_name_of() gives their names.
  Status for_each(const Visitor& visit, bool with_feeds = false);
  /// The code of each library. If shards differ, the version that was loaded last.
  std::vector<std::string> libraries() const;
  /// The definition of each feed, as FEED RESTORE takes it.
  std::vector<std::string> feeds() const;
  /// Writes all rows, with their versions, into a new temporary store, and returns its folder. Call it
  /// once, in the place of for_each().
  Result<std::string> write_store();
  /// How many databases a node needs for them.
  uint32_t databases() const { return databases_; }

 private:
  struct Shard {
    std::string databases;  // as in BackupItem
    SlotRanges slots;
    std::map<std::string, std::string> libraries;  // rows
  };
  /// A flush holds for the slots that its shard had then, wherever they move.
  struct Flush {
    SlotRanges slots;
    HlcStamp stamp = 0;
  };
  using RowVisitor =
      std::function<Status(const BackupItem& item, const RowKeyView& key, const RowView& row)>;

  // What had expired at the restore point stays dead, even if this machine's clock is behind.
  uint64_t now_ms() const { return std::max(clock_.wall_ms(), point_.time_ms()); }
  Result<std::unique_ptr<Engine>> open_store(const std::string& name) const;
  Result<std::unique_ptr<Keyspace>> open_keyspace(Engine& engine);
  void set_slots(size_t shard, SlotRanges slots);
  Status apply(size_t index, const BackupItem& item);
  HlcStamp flush_stamp(const RowKeyView& key) const;
  std::map<std::string_view, std::string_view> library_rows() const;
  std::optional<uint16_t> database_of(uint16_t slot, uint16_t physical_db) const;
  std::optional<uint16_t> client_database(uint16_t physical_db, std::string_view key) const;
  Status walk(std::string_view work, const RowVisitor& visit);
  Status visit_if_selected(const BackupItem& item, const RowVisitor& visit);

  const BackupFolder& folder_;
  const RestorePoint point_;
  const RestoreSelection selection_;
  const BackupPulse pulse_;
  bool shows_feeds_ = false;  // walk() also shows the rows of their streams
  SystemClock clock_;
  std::string temp_;
  std::optional<ArchivedRows> changes_;
  std::vector<Shard> shards_;
  std::vector<size_t> shard_of_slot_ = std::vector<size_t>(kSlotCount);
  std::map<uint16_t, std::vector<Flush>> flushes_;  // by physical database
  PurgePolicy purge_{PurgePolicy::Mode::kNever};
  uint32_t databases_ = 1;  // the most that a shard has
};

}  // namespace syntropy
