// ReplayWatch: keeps a follower's SharedState in step with the commits that its engine replays.
//
// A *replay* is one call of the log, between begin() and end(), under the keyspace's lock. Readers without that
// lock go on meanwhile, and see whole commits:
//   1. The row cache takes no row during a replay, and loses each changed row before the engine shows the commit.
//   2. The epoch of the databases is odd while a commit changes how rows are judged (Tick::get()).
//
// Most commits change a count, so counts and the clock are loaded once, at the end of the replay.
//
// Thread safety: the thread that replays, with the keyspace's lock held exclusively.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "storage/engine/commit_log.h"
#include "storage/keyspace/follow/replayed_changes.h"
#include "storage/keyspace/follow/replayed_sizes.h"
#include "storage/keyspace/shared_state.h"

namespace syntropy {

class ReplayWatch final : public LogListener {
 public:
  /// `shared` must outlive this.
  explicit ReplayWatch(SharedState& shared) : shared_(shared) {}

  void begin();
  /// Errors are those of load_state_record(). The state is RecordsState::kUnloaded then.
  Status end();

  /// During a replay: before the engine shows the changes, and afterwards.
  void begin_changes(std::span<const CommitChange> changes);
  void end_changes();

  void applying(const AppliedCommit& commit) override;
  void applied(const AppliedCommit& commit) override;

 private:
  void note_state_record(std::string_view key);
  void load(std::string_view key);
  void load_late_records();

  SharedState& shared_;
  bool is_replaying_ = false;

  // Of the replay.
  bool has_cached_rows_ = false;
  bool changes_field_expiry_ = false;
  std::set<std::string, std::less<>> late_records_;  // keys of those that are loaded at its end
  HlcStamp leader_clock_ = 0;                        // of the last LeaderNote; 0: there was none
  Status failure_;

  // Of the commit.
  std::vector<std::string>
      records_;               // keys of the state records that it changes, but for the late ones
  bool holds_epoch_ = false;  // it has made the epoch odd
  bool rearranges_ = false;   // it flushes or swaps databases
  std::optional<ReplayedChanges> key_changes_;  // unset: nobody wanted events when it began
  std::optional<ReplayedSizes> sizes_;          // unset: the SizeLedger was off when it began
};

}  // namespace syntropy
