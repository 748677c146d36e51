// How a primary changes the list of sites and the marks of its shard (storage/row/sites/site_list.h).
//
// The tick has begun to write, and may read the disk. Errors are the tick's, and it must not be committed
// after one. The changes show in Keyspace::site() once it is committed.
//
// Thread safety: as the tick.
#pragma once

#include <optional>
#include <string_view>

#include "storage/keyspace/tick.h"
#include "storage/row/sites/site_list.h"

namespace syntropy {

/// Replaces the list. A store that had none becomes linked. Its slots count as loaded if it is the
/// founder's, and has keys or no core peer. Otherwise only those do that an edge doesn't share.
/// kInvalidArgument: the list is too long.
Status write_site_list(Tick& tick, const SiteList& list);

/// The error of a linked site for rows that keep versions of another history. Its marks have promised
/// that no write is that old, so other sites would take them for purged.
inline Status refuse_foreign_rows() {
  return Status::invalid_argument(
      "this is a linked site, and sites are repaired only by their merge: bring their links up, "
      "and "
      "run 'syntropy site compare'");
}

/// Whether a site of version 1.1.0 would misread the row: it holds a long value of a JSON document, or a change
/// within an array. False for an ill-formed row.
bool is_unreadable_at_level_9(std::string_view row_key, std::string_view row_value);

/// The marks as the tick has them.
Result<SiteMarks> read_site_marks(Tick& tick);
/// Replaces the marks. Returns a stamp that all later writes of the shard are above, once its nodes have
/// this commit, and that no pending long write is below.
Result<HlcStamp> write_site_marks(Tick& tick, const SiteMarks& marks);

/// Joins a row for which is_site_row() holds with this shard's. It comes from another shard of the same site,
/// with the rows of a slot move. The marks must come behind all rows that they speak of.
Status take_over_site_row(Tick& tick, std::string_view row_key, std::string_view row_value);

/// VersionClock::promise(), for the commit of that tick.
void promise_clock(Tick& tick, HlcStamp stamp);

/// Deletes the list and the marks. After the commit the store is not linked.
Status remove_site_rows(Tick& tick);

}  // namespace syntropy
