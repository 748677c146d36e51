// LogApplier: what replication does to a store. In each commit, the rows and the position in the log
// change together, or not at all. A call is one commit, unless its comment names more.
//
//   a primary    begin_lineage()   when it starts, and when it is promoted
//                take_over()       rows that a node hands over which others don't have
//                take_bundles()    transactions that such a node hands over
//                purge()           rows that all replicas are proved to hold as dead
//                remove()          rows of slots that have gone to another node
//                restamp()         rows that a flush of the node that gets them would kill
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
//                begin_discard()   before it removes rows that were never committed, or are set aside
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

#include "storage/base/slot_ranges.h"
#include "storage/base/status.h"
#include "storage/keyspace/keyspace.h"
#include "storage/log/lineage.h"
#include "storage/log/log_record.h"
#include "storage/merge/bundle.h"
#include "storage/merge/purge_scan.h"

namespace syntropy {

class SpoolApplier;

/// The node whose records a primary takes over. Each side may have purged rows that the other still
/// has, and these facts decide whose purges count. The default is a replica that was away.
struct RowSender {
  enum class SlotOwner : uint8_t {
    /// This shard. A row that was purged here is dropped, unless the sender has purged further.
    kThisShard,
    /// The sender, which is moving the slots here. It decides what has expired and what has gone:
    /// a row that it has purged is removed here, dead or alive, unless this writer wrote it.
    kSender,
    /// Not known: the sender has left another shard to join this one. Every row is taken, and its
    /// flushes don't count.
    kUnknown,
    /// This shard, which is strict. Nothing is taken: whatever it lacks was never committed.
    kStrictShard,
  };

  /// Its purges were proved of this shard's replicas. So its watermark holds here, and a row that
  /// it has purged is purged here if that row is dead.
  bool same_shard = true;
  /// Who owns the slots of the rows.
  SlotOwner slot_owner = SlotOwner::kThisShard;
  /// It is of this shard, and has the greater watermark. Every row is taken, and a row that it has
  /// purged is removed here, dead or alive, unless this writer wrote it.
  bool purged_further = false;
  /// Writes with greater stamps were made after its log and this one had parted. 0: not known.
  HlcStamp parted_at = 0;
  /// It has made its writes with greater stamps after a restart, and this log has none of them. They
  /// may be below this node's watermark, if it has lost its clock with its disk. 0: there are none.
  HlcStamp restarted_at = 0;
  /// Its watermark. If this node's is no greater, the sender has no row that a purged one had deleted,
  /// so every row is taken. This node may lack an old row because it was promoted during a copy.
  HlcStamp purged = 0;
  /// The slots that this shard owns, if the sender follows this node. Of any other slot, this node may have
  /// a part of a collection, and what that part lacks is not purged. Nor is such a row written anew.
  std::optional<SlotRanges> own_slots = {};

  bool operator==(const RowSender&) const = default;
};

/// What a node knows about the spools of the primary that it begins to follow.
struct PrimarySpools {
  /// The shard is strict. Its primary has all spools of its log, and needs no others.
  bool is_strict = false;
  /// The ids of the spools that the primary has named as open or pending.
  std::span<const uint64_t> ids = {};
};

class LogApplier {
 public:
  /// The keyspace must be replicated, and outlive this.
  explicit LogApplier(Keyspace& keyspace) : keyspace_(keyspace) {}

  /// The greatest stamp that this node has received since it was the writer last. 0: not known.
  HlcStamp received() const;
  /// From here on this node is the writer, of lineage `id`, which follows on what it has. What it
  /// writes is stamped above `lost_clock`, too: where it had come to before it lost its disk.
  Status begin_lineage(const LineageId& id, HlcStamp lost_clock = 0);
  /// Merges the rows of whole records in ticks of this writer, which log what they change. Returns
  /// a point of the log that has them all. kUnavailable when this node isn't the writer, or has no
  /// room for what it must set aside (late_writes.h).
  Result<LogPoint> take_over(std::string_view records, const RowSender& sender = {});
  /// merge_bundles() in one tick, which is synced. Errors as take_over().
  Result<std::vector<BundleOutcome>> take_bundles(const BundleBatch& batch, const RowSender& sender);
  /// Raises the purge watermark and removes those of `rows` that RowPurger::purge_row() lets go, in one
  /// record of the log. `watermark` has to be proved: every replica holds what died at or before
  /// it, and its clock has followed it. Not above the newest stamp of any row that all of them hold
  /// is enough. kUnavailable when this node isn't the writer; nothing has changed then, nor after
  /// another error.
  Status purge(HlcStamp watermark, std::span<const PurgedRow> rows);
  /// Removes rows for good, dead or alive, as long as nothing of them is newer than it was: of slots
  /// that are another node's, who has them. Errors as purge().
  Status remove(std::span<const PurgedRow> rows);
  /// Writes those of the rows that are alive anew, with versions above `floor` (RowPurger::restamp_row()),
  /// and has the clock follow that. A large collection takes several commits. If one has a pending spool,
  /// all spools are applied first. Errors as purge().
  /// A linked site writes nothing. kInvalidArgument there: a flush at `floor` would kill such a row.
  Status restamp(std::span<const PurgedRow> rows, HlcStamp floor);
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

  /// What of this node's data counts for those whom it is going to follow.
  enum class Keep {
    kLog,          // the log: they have a part of it
    kRows,         // they have nothing of the log, and may lack some of the rows
    kNothing,      // they need nothing from here
    kCopies,       // the same, and what is here may be what they have
    kForeignRows,  // as kRows, and they are of another shard
  };
  /// From here on this node takes no writes of its own. If it keeps rows but not its log, it
  /// applies its pending spools, and owes their rows.
  Status stop_writing(Keep keep = Keep::kLog);
  /// From here on this node follows a primary with this history from `offset` on, up to where its
  /// own log is the same. `owed`: what it then has beyond that, as LogPosition says. kUnavailable: it
  /// has applied spools that this primary may lack, and has to hand over their rows first.
  /// The same commit removes the rows of `discards`, as discard() does, and then merges `records`.
  Status follow(const History& history, uint64_t offset, const std::optional<LogPoint>& owed,
                std::span<const std::string> discards = {}, std::string_view records = {},
                const PrimarySpools& spools = {});
  /// Merges whole records, which begin at `offset` in the log and are appended to it. Errors:
  /// kInvalidArgument when the log ends elsewhere, kUnavailable when this node is the writer,
  /// kCorruption when they are no records, kNotFound when this node lacks the base of a patch;
  /// nothing has changed then. While KeyInterest::in_lone_patches is set, a record with a patch has a
  /// commit of its own, and the commits before an error stay.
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
  /// Applies the pending spools outside of the log. If there is one, any row is owed. As drop().
  Status owe_spools();
  ReplicationLog& log() { return *keyspace_.replication_log(); }
  Status append_in_one_commit(uint64_t offset, std::string_view records);
  Status finish_spools();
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
