// CommitLog: an engine's write-ahead log, as one sequence of commits that others can read and follow.
// wal/log_format.h has the bytes. An *offset* counts them from the store's first commit on.
//
//     begin         written_back        applied   synced   end
//       |--- kept ------|---- dirty -------|--------|-------|
//                                  committed: anywhere up to end
//
// A store has one of three roles:
//
//   alone     It is in no shard. Engine::write() appends, and each commit counts as committed.
//   leader    Engine::write() appends. The owner says how far the log is committed.
//   follower  Engine::write() refuses. append() takes the leader's commits as they are, and apply()
//             replays those that are committed. A member starts in this role.
//
//   alone ──lead()──> leader <──lead()── follower <──follow()── alone, leader
//
// The log is cut into *segments*, at the same offsets on all members. A segment can be replayed only from
// its first commit, which changes nothing and names the segment's lineage (lineage.h). Each start of a store
// that is alone, and each lead(), begins a lineage. So a lineage and an offset always name the same commit.
//
// Invariants
//   1. begin <= written_back <= applied <= end, and synced <= end.
//   2. A segment reaches the tables only when the commit behind it is committed. So truncate() can take back
//      whatever is not committed, however much it is.
//   3. A follower applies only what is committed and synced. A former leader may show more, and so does
//      apply_uncommitted().
//   4. Only truncate() and a snapshot lower an offset.
//
// Thread safety: any thread. The functions that change a role, and those of a follower, are for one thread
// at a time.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "storage/base/status.h"
#include "storage/engine/engine.h"
#include "storage/engine/lineage.h"

namespace syntropy {

enum class LogRole : uint8_t { kAlone, kLeader, kFollower };

/// Offsets, each at the end of a commit.
struct LogState {
  LogRole role = LogRole::kAlone;
  uint64_t begin = 0;           // the oldest that can be read; a segment begins there
  uint64_t written_back = 0;    // the tables have all up to here; a start replays from here on
  uint64_t min_truncation = 0;  // the tables may have a part of the commits up to here
  uint64_t applied = 0;         // readers see the commits up to here
  uint64_t committed = 0;       // as far as this store knows
  uint64_t synced = 0;          // survives the loss of power
  uint64_t end = 0;
  /// Between begin_install() and finish_install(), also over a restart. The records then belong to no offset.
  /// `end` and the history stay those that the store had before, so a member still votes with them.
  bool is_installing = false;
};

/// A commit, while a LogListener is called. Nothing of it is valid afterwards.
struct AppliedCommit {
  uint64_t segment = 0;  // the offset at which its segment begins
  uint64_t offset = 0;   // at which the commit begins; `segment` for the first one
  uint64_t end = 0;
  uint64_t time_ms = 0;  // EngineBatch::set_time_ms(), or that of the commit before
  /// It begins the segment after a failed append or sync of a store that is alone, and repeats the outcome
  /// of the commits that were not synced, without their attachments. A start may lack those commits.
  bool is_restart = false;
  bool is_replayed = false;                    // false: Engine::write() has made it just now
  std::span<const CommitChange> changes = {};  // in the order of the batch
  std::string_view attachments = {};           // for find_attachment()
};

/// What EngineBatch::attach() has given the commit under that tag. nullopt: nothing.
std::optional<std::string_view> find_attachment(std::string_view attachments, AttachmentTag tag);

/// Keeps something up to date with the records of a store, in every role.
///
/// The first three calls come in the order of the log, one at a time, and hold up all commits. They may read
/// the engine, and must not write to it. The last two come from the write-back, at the same time as those.
class LogListener {
 public:
  virtual ~LogListener() = default;

  /// A follower is about to show a commit to its readers. Not called for the writes of this store.
  virtual void applying(const AppliedCommit& /*commit*/) {}
  /// Readers see the commit.
  virtual void applied(const AppliedCommit& /*commit*/) {}
  /// truncate() has taken back commits that readers had seen. All commits from the segment that begins at
  /// `segment` on are void. applied() follows for those of that segment that stay.
  virtual void rewound(uint64_t /*segment*/) {}

  /// The last value of a key in a segment is on its way to the tables, with its patch chain applied. nullopt:
  /// the key is erased. Keys come in ascending order, each at least once. A key whose chain has no base in the
  /// tables is left out if the base is lost, and comes with the tables' value otherwise.
  virtual void writing_back(uint64_t /*segment*/, uint32_t /*number*/, std::string_view /*key*/,
                            std::optional<std::string_view> /*value*/) {}
  /// All keys of the segment have come, and the checkpoint moves to `end` when this returns. After a crash or
  /// a failure the checkpoint may still be at `segment`, and the segment is then written back again.
  virtual void checkpointing(uint64_t /*segment*/, const LogPoint& /*end*/) {}
};

/// Keeps the log on disk from an offset on, while it lives. Any thread. It must be gone before its engine.
class LogHold {
 public:
  virtual ~LogHold() = default;
  virtual void move_to(uint64_t offset) = 0;
};

/// A record for the tables. An absent value erases the key.
struct TableRecord {
  std::string_view key;
  std::optional<std::string_view> value;
};

/// Whether the record describes the files of one store, as its checkpoint does. No commit may name such a
/// key, and a snapshot leaves it out.
bool is_engine_record(std::string_view key);

class CommitLog {
 public:
  virtual ~CommitLog() = default;

  // --- every role ----------------------------------------------------------------------------------

  /// Waits for no disk and no commit.
  virtual LogState state() const = 0;
  /// The history and `end`, as of one moment. Waits for no disk and no commit.
  virtual LogPosition position() const = 0;

  struct Piece {
    /// Of the first byte. It is the offset that was asked for, unless a restart of the log lies between.
    uint64_t offset = 0;
    std::string bytes;  // empty: the log ends there
  };
  /// At most `max_bytes` of the log, which may end anywhere within a commit, and may be fewer than there are.
  /// The bytes are not checked. wal/commit_cursor.h reads whole commits.
  /// kNotFound: the offset is below `begin`. kIncomplete: `tier` is kMemory, and the bytes are not among the
  /// newest megabytes of a member's log. A call with kMemory never waits for the disk.
  virtual Result<Piece> read(uint64_t offset, size_t max_bytes, ReadTier tier) = 0;
  /// Where the segment begins that holds the byte at `offset`; the newest one for `end`. nullopt: it is gone.
  virtual std::optional<uint64_t> segment_of(uint64_t offset) const = 0;

  /// Segments that are written back stay on disk until so many bytes of the log follow them.
  virtual void set_backlog_bytes(uint64_t bytes) = 0;
  /// Keeps the segment of `offset` and all later ones, until `max_bytes` of the log follow that segment.
  virtual std::unique_ptr<LogHold> hold(uint64_t offset, uint64_t max_bytes) = 0;

  /// The listener first gets applied() for each commit from `written_back` on, if `replays` is true, and then
  /// all calls. That ends LoggedEngineOptions::awaits_listener. Errors are those of reading the log; the
  /// listener is not added then.
  virtual Status add_listener(LogListener* listener, bool replays) = 0;
  /// No call is under way when this returns.
  virtual void remove_listener(LogListener* listener) = 0;

  /// The key with that number in a segment that is not written back yet, and the newest value that the segment
  /// has given it, with its patch chain applied; nullopt: it is erased. It may wait for the disk, and never
  /// for a commit or a write-back. kNotFound: the segment is written back or cut off, or has no such key.
  /// kCorruption: the base of the chain is lost.
  virtual Status read_dirty(uint64_t segment, uint32_t number, std::string* key,
                            std::optional<std::string>* value) = 0;
  /// Stores records atomically and without the log: those of a snapshot, or those that a damaged file has lost.
  /// Readers see them at once, and older snapshots don't. A key that is dirty keeps its value. No listener is
  /// called. Engine::flush() makes them durable. After a refusal nothing has changed:
  ///   kInvalidArgument  one of the records is the engine's
  ///   kUnavailable      one of the keys has a patch chain, which needs its base until its write-back
  virtual Status write_to_tables(std::span<const TableRecord> records) = 0;

  // --- a writer: alone, or the leader ----------------------------------------------------------------

  /// Begins a segment, unless the newest one has no change yet, and returns where the newest one begins. A
  /// snapshot with no write since the call has the records as of that point. It may wait for the disk,
  /// and never waits for a write-back. kUnavailable: the store is a follower.
  virtual Result<LogPoint> begin_segment() = 0;
  /// Segments take no more memory than this, nor than the store's own write buffer. 0: no limit.
  virtual void limit_segments(uint64_t buffer_bytes) = 0;

  // --- a member ------------------------------------------------------------------------------------

  /// Applies the rest of the log, and begins the lineage `id`, which is not none. The first commit of the
  /// lineage is appended, and not synced. A store that was installing gives up its history, because no other
  /// log leads to its records. After an error no lineage has begun, and the store may be a follower.
  virtual Status lead(const LineageId& id) = 0;
  /// Engine::write() refuses from here on. It waits for a write that is under way.
  virtual Status follow() = 0;
  /// A majority has the log up to there. A lower offset than before is ignored, and one beyond `end` counts as
  /// `end`. A follower's log must be a prefix of its leader's. Waits for no disk and no commit.
  ///
  /// A leader never waits for this in Engine::write(). When a few segments wait for it, write() returns
  /// kUnavailable, and Engine::is_behind() is true before that.
  virtual void set_committed(uint64_t offset) = 0;
  /// Engine::sync(), after which every start knows that the log is committed as far as it is now.
  virtual Status sync_committed() = 0;

  // --- a follower; kUnavailable in another role --------------------------------------------------------

  /// Appends whole commits of the leader's log, the first of which begins at `end`. They are not synced:
  /// Engine::sync() does that. A commit also tells how far the log was committed when it was written.
  /// A refusal changes nothing, also not for the sound commits before the bad one:
  ///   kCorruption       the bytes are not whole, intact commits, or a change doesn't fit the segment so far
  ///   kInvalidArgument  a commit is out of place, or continues a segment that this store has closed
  /// If the disk fails, the commits count as appended and the engine is degraded, as after Engine::write().
  virtual Status append(std::string_view commits) = 0;

  enum class Applied : uint8_t {
    kAll,    // that is committed and synced
    kMore,   // `max_bytes` have ended it
    kNoRoom  // the next segment must wait for a write-back, which is under way
  };
  /// Replays about `max_bytes` of the log, and at least one commit. It never waits for a write-back.
  virtual Result<Applied> apply(uint64_t max_bytes) = 0;
  /// Shows readers all of the log, committed or not, as a former leader does. It may wait for write-backs.
  virtual Status apply_uncommitted() = 0;
  /// Cuts the log at `offset`, durably, and takes back from readers what they had seen beyond it. Snapshots
  /// that are open keep their view. `committed` falls too, if it was higher.
  /// kInvalidArgument: `offset` is below `min_truncation`, or no commit ends there; nothing has changed then.
  virtual Status truncate(uint64_t offset) = 0;

  /// Writes back all that is applied, and gives up the log, durably. Until finish_install(), append(), apply()
  /// and truncate() return kUnavailable. Nothing happens if the store is installing already.
  virtual Status begin_install() = 0;
  /// The records are now those of a log with that history, at `offset`, where a segment of it begins. Durable
  /// when it returns. All offsets are `offset` then. After an error, state() says whether the install has ended.
  /// The log counts as committed only up to `committed`, if that is lower, also after a restart.
  virtual Status finish_install(const History& history, uint64_t offset, uint64_t committed) = 0;
  Status finish_install(const History& history, uint64_t offset) {
    return finish_install(history, offset, offset);
  }
};

}  // namespace syntropy
