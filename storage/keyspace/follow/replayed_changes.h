// ReplayedChanges: the KeyChanges of a commit that a follower replays. It reads each changed row before and
// after the commit, and so rebuilds the overlay of the leader's tick. derived_events.h does the rest.
//
// Listeners get CommitListener::committed(), as for a tick that has key changes and no writes. A row that can't
// be read causes no event, but its key counts as changed.
//
// Thread safety: one thread, which holds the keyspace's lock exclusively. It reads the disk.
#pragma once

#include <span>
#include <string_view>
#include <vector>

#include "storage/engine/commit_log.h"
#include "storage/keyspace/tick_store.h"

namespace syntropy {

class ReplayedChanges {
 public:
  /// Before readers see the commit. `shared` must outlive this.
  ReplayedChanges(SharedState& shared, const AppliedCommit& commit);

  /// Once readers see the commit, and the state of its records is loaded. `rearranges`: it has flushed or
  /// swapped databases.
  void publish(const AppliedCommit& commit, bool rearranges);

 private:
  void add_row(Overlay::Entry replaced, std::string_view row_key);
  RowRef row_before(std::string_view row_key);
  void add_drained_key(std::string_view record_key);
  void add_expired_fields(std::span<const CommitChange> changes);
  void add_expired_field(std::string_view record_key);

  TickStore store_;
  std::vector<Overlay::Entry> replaced_;  // for each change of the commit; only the bases are set
  ExpiryWatermark keys_drained_before_;
  ExpiryWatermark fields_drained_before_;
  bool has_failed_ = false;  // a row could not be read
};

/// Tells the listeners no events, and only which keys the changes name. It reads nothing.
void publish_changed_names(SharedState& shared, std::span<const CommitChange> changes,
                           bool rearranges);

}  // namespace syntropy
