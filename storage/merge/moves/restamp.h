// A flush kills all rows up to its stamp, also those that come later. So before slots move to a shard that
// was flushed, their source lifts their live rows above that *floor*:
//
//   1. While a WriteFloor lives, all that is written begins above the floor.
//   2. restamp_rows() writes the older rows anew. scan_rows() (storage/merge/purge_scan.h) finds them.
//
// A linked site does neither, because that would undo what other sites write meanwhile.
#pragma once

#include <span>

#include "storage/base/hlc.h"
#include "storage/base/status.h"
#include "storage/merge/purge_scan.h"

namespace syntropy {

class Keyspace;

/// It also holds for counters and collections, whose first versions don't come from the clock. A keyspace has
/// one at a time, and must outlive it. Any thread; it never waits.
class WriteFloor {
 public:
  WriteFloor(Keyspace& keyspace, HlcStamp floor);
  ~WriteFloor();
  WriteFloor(const WriteFloor&) = delete;
  WriteFloor& operator=(const WriteFloor&) = delete;

 private:
  Keyspace& keyspace_;
};

/// Writes those of the rows that are alive anew, with versions above `floor` (RowPurger::restamp_row()), and
/// has the clock follow that. A large collection takes several commits. Any thread that may wait for the disk.
///   kIncomplete       one of the rows has a pending spool, so try again when that is applied
///   kUnavailable      this node may not write now
///   kInvalidArgument  this is a linked site, and a flush at `floor` would kill one of the rows
Status restamp_rows(Keyspace& keyspace, std::span<const PurgedRow> rows, HlcStamp floor);

}  // namespace syntropy
