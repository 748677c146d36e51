// LogApplier: what replication does to a store. In each commit, the rows and the position in the log
// change together, or not at all. A call is one commit, unless its comment names more.
//
//   a primary    begin_lineage()   when it starts, and when it is promoted
//                take_over()       rows that a check mends
//                purge()           rows that all replicas are proved to hold as dead
//                pause_writes()    so that a replica can take its place without losing any
//   a follower   stop_writing()    before anything else
//                follow()          from the point up to which its log is that of the primary
//                append()          the log, record by record
//                merge()           rows from elsewhere: a copy of what the log no longer reaches
//                arrive()          when such a copy is complete
//                store_copy()      a whole copy at once, in place of follow(), merge() and arrive()
//                drop()            rows that were purged while this node was away
//                raise_watermark() what was purged, once such a copy is complete
//                follow_clock()    before it says that it holds what the primary does
//                begin_discard()   before it removes rows that its primary lacks
//                discard()         rows that the primary doesn't have as they are here
//
// A call that returns ok is visible; whether it is durable is Durability's business, as after every
// commit. Those that take rows read the disk, so they belong on a thread that may wait.
//
// Thread safety: any thread, one call at a time per keyspace for those of a follower.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "storage/base/status.h"
#include "storage/engine/lineage.h"
#include "storage/keyspace/keyspace.h"
#include "storage/log/log_record.h"
#include "storage/merge/purge_scan.h"

namespace syntropy {

class SpoolApplier;

/// The node whose records a primary takes over.
enum class RowSender : uint8_t {
  /// It has a copy of this shard's rows. A row that was purged here is dropped.
  kPeer,
  /// Nothing is taken from it: what this shard lacks was never committed.
  kIgnored,
};

class LogApplier {
 public:
  /// The keyspace must be replicated, and outlive this.
  explicit LogApplier(Keyspace& keyspace) : keyspace_(keyspace) {}

  /// From here on this node is the writer, of lineage `id`, which follows on what it has. What it
  /// writes is stamped above `lost_clock`, too: where it had come to before it lost its disk. A node that
  /// owes rows leaves its history behind, so all others compare their rows with it.
  Status begin_lineage(const LineageId& id, HlcStamp lost_clock = 0);
  /// Merges the rows of whole records in a tick of this writer, which logs what it changes. kUnavailable when
  /// this node isn't the writer.
  Status take_over(std::string_view records, RowSender sender);
  /// Raises the purge watermark and removes those of `rows` that RowPurger::purge_row() lets go, in one
  /// record of the log. `watermark` has to be proved: every replica holds what died at or before
  /// it, and its clock has followed it. Not above the newest stamp of any row that all of them hold
  /// is enough. kUnavailable when this node isn't the writer; nothing has changed then, nor after
  /// another error.
  Status purge(HlcStamp watermark, std::span<const PurgedRow> rows);
  /// No tick changes rows from here on, until resume_writes() or a change of roles. Returns where
  /// the log stands: the lineage is that of the last byte, which may be from before this node's
  /// start. kUnavailable when this node isn't the writer.
  Result<LogPoint> pause_writes();
  void resume_writes();
  /// ReplicationLog::fence().
  void fence(uint64_t generation);
  /// The same, and until release() or a change of roles ReplicationLog::set_only_judged(): what
  /// `generation` forbids is written by nobody. Only the pending spools go on.
  /// kUnavailable when this node isn't the writer.
  Status hold(uint64_t generation);
  void release();

  /// What of this node's data counts for those whom it is going to follow. The numbers are stored.
  enum class Keep : uint8_t {
    kLog = 0,      // the log: they have a part of it
    kRows = 1,     // they have nothing of the log, and may lack some of the rows
    kNothing = 2,  // they need nothing from here
  };
  /// From here on this node takes no writes of its own. If it keeps rows but not its log, it owes any row, and
  /// to no lineage.
  Status stop_writing(Keep keep = Keep::kLog);
  /// From here on this node follows a primary with this history from `offset` on, up to where its
  /// own log is the same. `owed`: what it then has beyond that, as LogPosition says. Its pending spools stay,
  /// because the primary's log ends them.
  Status follow(const History& history, uint64_t offset, const std::optional<LogPoint>& owed);
  /// Merges whole records, which begin at `offset` in the log and are appended to it. Errors:
  /// kInvalidArgument when the log ends elsewhere, kUnavailable when this node is the writer,
  /// kCorruption when they are no records, kNotFound when this node lacks the base of a patch;
  /// nothing has changed then.
  Status append(uint64_t offset, std::string_view records);
  /// Merges whole records that are not the continuation of the log, and stores their spool records.
  /// The rows are owed until the log has come to `source`.
  /// What they purge is passed over: rows that were purged may yet come in
  /// from elsewhere, and a node that lacks rows may not refuse any because of a watermark. Errors
  /// as append().
  Status merge(std::string_view records, const LogPoint& source);
  /// The store now has all that the primary's log has up to `offset`: its rows and its spools.
  Status arrive(const History& history, uint64_t offset);
  /// What becomes of a row that a copy brings anew.
  enum class OwnRow : uint8_t { kMerged, kReplaced };
  /// Applies whole records, and arrives, in one commit. They hold all in which this store differs from the
  /// primary's at `offset`: rows, purges and spool records, but no flush. Errors as append().
  Status store_copy(std::string_view records, OwnRow own, const History& history, uint64_t offset);
  /// Before arrive(): what the records that merge() was given purge, and stores their marks of sites.
  Status purge_as_told(std::string_view records);
  /// Appends that to a record, for purge_as_told().
  static Status add_purges(std::string_view records, LogRecordBuilder* purges_of);
  /// Removes rows that the primary has purged, without a trace in the log: those of which nothing
  /// is newer than `watermark`, the primary's. What is owed stays owed. kUnavailable when this node
  /// is the writer.
  Status drop(std::span<const std::string> row_keys, HlcStamp watermark);
  /// The primary's purge watermark is this node's: it has all that the primary has. As drop().
  Status raise_watermark(HlcStamp watermark);
  /// Nothing is written here from now on, even after the loss of power, with a stamp up to this
  /// one. As drop().
  Status follow_clock(HlcStamp stamp);
  /// Any row is owed from here on, until arrive(). The spools are dropped. As drop().
  Status begin_discard();
  /// Removes rows without a trace in the log, and with a first row all parts of its key. As drop().
  Status discard(std::span<const std::string> row_keys);

 private:
  ReplicationLog& log() { return *keyspace_.replication_log(); }
  SpoolApplier unlogged_spools();
  /// `make` gives the position to go on from, while nothing else is committed.
  template <class Make>
  Status move(std::optional<HlcStamp> writes_above, Make&& make);
  /// One tick for all of `change`; the log's own when there is none.
  template <class Fill>
  Status commit(std::optional<LogChange> change, Fill&& fill);

  Keyspace& keyspace_;
};

}  // namespace syntropy
