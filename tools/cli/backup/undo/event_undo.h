// EventUndo: the keys that a restore finds in the target although a flush or a mass deletion took them.
// Clients have written those keys anew, so they lack their restored values.
//
//   1. begin() reads from the archives which keys were lost (later_writes.h).
//   2. The restore writes the missing keys, and calls note() with what it has written and kept.
//   3. finish() looks at each lost key that was kept. If asked to, it replays the later writes on top of the
//      restored value (value_replay.h). Otherwise the key is *skipped*.
//
// A replay must not run twice, nor on a key that an earlier restore has written. So each database gets a
// *ledger*: a hash that names the lost keys which have their restored values again. It is removed once no
// later run needs it. From then on, the archive shows when it existed.
//
// It holds the names of the lost keys that were kept, and the values of a batch of them.
// Errors: those of RestoreTarget, RestoreState and LaterWrites.
//
// Thread safety: one thread.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "tools/cli/backup/restore_state.h"
#include "tools/cli/backup/restore_target.h"
#include "tools/cli/backup/undo/later_writes.h"
#include "tools/cli/backup/undo/value_replay.h"

namespace syntropy {

/// The flushes and mass deletions behind that Unix time, oldest first.
std::vector<ArchiveEvent> events_after(const BackupCatalog& catalog, uint64_t time_ms);

class EventUndo {
 public:
  struct Options {
    BackupLocation location;
    RestoreSelection selection;
    std::string temp_dir;
    bool replays = false;
  };
  struct SkippedKey {
    uint16_t db = 0;
    std::string key;
    std::string why;  // a replay leaves it so; empty: a replay was not asked for
  };
  struct Outcome {
    uint64_t replayed = 0;
    std::vector<SkippedKey> skipped;
    std::vector<uint16_t> ledgers;  // the databases that keep theirs
  };

  /// There are events_after() the point. `folder` and `target` must outlive this.
  EventUndo(Options options, const BackupFolder& folder, const RestorePoint& point,
            RestoreTarget& target, BackupPulse pulse);

  /// `databases`: those that the restore will write to.
  Status begin(const std::vector<uint16_t>& databases);
  /// A RestoreTarget::Observer.
  Status note(uint16_t db, const RestoreTarget::Batch& batch);
  Result<Outcome> finish();
  /// The name of the ledger's key.
  const std::string& ledger() const { return ledger_; }

 private:
  struct KeptValue {
    std::string key;
    ValueContent restored;
    uint64_t expires_at_ms = 0;
    ReplayPlan plan = {};
  };

  Status read_archives();
  Status settle_kept_keys();
  Status settle(uint16_t db, std::vector<KeptValue> values);
  Result<std::vector<KeptValue>> claim(uint16_t db, std::vector<KeptValue> values);
  Status replay(uint16_t db, std::vector<KeptValue> values);
  Result<std::string> replay_stream(uint16_t db, const KeptValue& value);
  Status close_ledger(uint16_t db);

  const Options options_;
  const BackupFolder& folder_;
  const RestorePoint point_;
  RestoreTarget& target_;
  const BackupPulse pulse_;
  const std::string ledger_;
  LaterWrites later_;
  std::map<uint16_t, bool> has_made_ledger_;  // by database; false: an earlier run has left it
  SlotRanges kept_slots_;                     // of the keys that `later_` follows
  Outcome outcome_;
};

}  // namespace syntropy
