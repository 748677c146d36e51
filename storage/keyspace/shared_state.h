// SharedState: what all ticks of a keyspace share: the store as of its last commit. A keyspace owns
// it, stored_state.h loads it, the parts of a tick read it, and TickCommit moves it on.
//
// Thread safety: written under `lock`, held exclusively. What is atomic may be read without it.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "storage/engine/engine.h"
#include "storage/keyspace/cache/row_cache.h"
#include "storage/keyspace/commit/commit_listener.h"
#include "storage/keyspace/commit/key_changes.h"
#include "storage/keyspace/commit/keyspace_lock.h"
#include "storage/keyspace/commit/row_changes.h"
#include "storage/keyspace/feeds/feed_board.h"
#include "storage/keyspace/purge.h"
#include "storage/keyspace/sites/site_state.h"
#include "storage/keyspace/space/dead_space.h"
#include "storage/keyspace/space/unsettled_purge.h"
#include "storage/keyspace/version_clock.h"
#include "storage/log/site_log.h"
#include "storage/log/writer_role.h"
#include "storage/row/library_row.h"
#include "storage/row/local_records.h"

namespace syntropy {

class DatabaseSlots;
class FieldCounts;
class KeyUses;
class SizeLedger;
class SpoolTable;

struct CommittedDatabases {
  struct Database {
    std::atomic<int64_t> keys{0};
    std::atomic<int64_t> expiring{0};
    std::atomic<HlcStamp> flush_stamp{0};  // 0: never flushed
  };

  explicit CommittedDatabases(uint32_t number) : count(number), at(number), physical(number) {}
  /// Whether the store keeps values in the physical database: those of clients, or the streams of feeds.
  bool has_values(uint16_t physical_db) const {
    return physical_db < count || physical_db == kLibraryDb;
  }
  /// A copy of `physical`.
  std::vector<uint16_t> mapping() const { return {physical.begin(), physical.end()}; }

  const uint32_t count;
  std::vector<Database> at;                     // by physical number
  std::vector<std::atomic<uint16_t>> physical;  // by logical number
  /// Odd while a commit that changes flush stamps or the mapping is on its way (Tick::get).
  std::atomic<uint64_t> epoch{0};
  std::atomic<HlcStamp> purged_up_to{0};
  /// No first row with a greater stamp has been purged. It may rise before the commit that purges.
  std::atomic<HlcStamp> purged_keys_up_to{0};
  /// Grows when a library changes (storage/keyspace/libraries.h). Odd while that is uncommitted.
  std::atomic<uint64_t> library_epoch{0};
};

struct CommittedExpiry {
  void set_overrun(const Overrun& to);

  ExpiryWatermark watermark;
  Overrun overrun;
  std::string settled_to;  // rows below it have nothing left of the overrun
  /// The expiry indexes of keys and of fields have no record between their watermarks and these times
  /// (Unix). So a drain doesn't pass again over the erased records of what never came to expire.
  uint64_t keys_due_from_ms = 0;
  uint64_t fields_due_from_ms = 0;
  std::atomic<uint64_t> watermark_ms{0};     // watermark.expires_at_ms, without the lock
  std::atomic<uint64_t> overrun_ms{0};       // overrun.until_ms, and...
  std::atomic<bool> overrun_returns{false};  // ...overrun.returns, without the lock
  /// A row with a later version was written after the watermark last went back, so no overrun concerns it.
  std::atomic<HlcStamp> set_back_stamp{UINT64_MAX};
  std::atomic<uint64_t> expired_keys{0};  // since the start
};

/// When a value is kept in parts (storage/row/part.h). Nodes need not agree on these.
struct PartLimits {
  /// A collection with more elements, dead ones too, or with a longer row. A change walks the row, and its
  /// write-back copies all of it.
  size_t elements = 512;
  size_t collection_bytes = size_t{16} << 10;
  /// A sorted set or list sooner: a read of a range sorts a sorted set, and a queue is changed often.
  size_t ordered_elements = 128;
  size_t ordered_bytes = size_t{8} << 10;
  /// Sooner still at a linked site, because other sites merge the whole row for each change.
  size_t replicated_elements = 128;
  size_t replicated_ordered_elements = 32;
  size_t replicated_ordered_bytes = size_t{2} << 10;
  /// A standalone store may keep a collection of any kind in a *wide row*, up to these limits.
  /// storage/keyspace/large/spreading_rule.h says when. An ElementIndex must cover them.
  size_t wide_elements = 1024;
  size_t wide_bytes = size_t{64} << 10;
  /// A stream's elements have the longest names, and it loses most by its parts.
  size_t wide_stream_bytes = size_t{128} << 10;
  /// A longer value in a JSON document; a longer string, once some of its bytes are changed...
  size_t changed_string_bytes = size_t{8} << 10;
  /// ...and one that is written as a whole. Up to here one row is quicker to write and to read.
  size_t string_bytes = size_t{256} << 10;

  /// A command that may spool (storage/keyspace/spool/) does so if it changes more elements, or bytes.
  size_t tick_changes = 2048;
  size_t tick_bytes = size_t{2} << 20;
  /// A chunk of a spool is full with so many elements, or bytes. It is applied under the lock.
  size_t chunk_changes = 256;
  size_t chunk_bytes = size_t{256} << 10;
  /// The memory of an ElementSorter in a command that spools.
  size_t sort_bytes = size_t{8} << 20;

  bool fits_tick(uint64_t changes, uint64_t bytes) const {
    return changes <= tick_changes && bytes <= tick_bytes;
  }
  /// Whether a collection of that kind may be one row of so many elements and bytes.
  bool fits_row(RowKind kind, size_t count, size_t bytes, bool is_sent_whole) const {
    const auto fits = [&](size_t max_count, size_t max_bytes) {
      return count <= max_count && bytes <= max_bytes;
    };
    if (!fits(elements, collection_bytes)) return false;
    if (!is_ordered(kind)) return !is_sent_whole || count <= replicated_elements;
    return fits(ordered_elements, ordered_bytes) &&
           (!is_sent_whole || fits(replicated_ordered_elements, replicated_ordered_bytes));
  }
};

struct CommittedParts {
  std::atomic<bool> any{false};        // the store has held a value in parts
  std::atomic<bool> unswept{true};     // false: there is no sweep record
  std::atomic<bool> has_locks{false};  // false: the SpoolTable locks no key
  std::atomic<uint64_t> merged_ms{0};  // monotonic; when a part last came from another node
};

/// What slot moves (storage/merge/moves) ask of all ticks. Only in memory: a move ends with its primary.
struct SlotMoveState {
  /// Slots are leaving for a shard that was flushed up to this stamp, so new values begin above it. 0: none are.
  std::atomic<HlcStamp> floor{0};
  /// How many moves are bringing rows. A value that seems dead may just lack its newest rows.
  std::atomic<uint32_t> imports{0};
};

/// As count_set_aside() (storage/merge/set_aside.h) has found them last.
struct SetAsideTotals {
  std::atomic<uint64_t> entries{0};
  std::atomic<uint64_t> rollbacks{0};  // entries with committed writes that the shard has lost
  std::atomic<uint64_t> transactions{0};
  std::atomic<uint64_t> bytes{0};
  // The history of conflicts between sites, which the four above leave out.
  std::atomic<uint64_t> conflicts{0};
  std::atomic<uint64_t> conflict_bytes{0};
  std::atomic<uint64_t> oldest_conflict_ms{0};  // Unix time; 0: there is none
};

/// Whether the state is that of the records. load_state() sets it. Only a member leaves kLoaded.
enum class RecordsState : uint8_t {
  kLoaded,
  kInstalling,  // LogState::is_installing
  kUnloaded,    // a record could not be read
};

/// What becomes of deleted and drained rows. The meta record `dead-rows` has the number as its one byte.
enum class DeadRows : uint8_t {
  kDropped = 0,  // compaction takes them; there is no record
  kKept = 1,     // other sites have to hear of them, so they are purged by proof
  kLeaving = 2,  // as kDropped, but compaction waits for storage/upkeep/dead_row_change.h
};

struct DeadRowChange {
  /// DeadRows may not be what the store needs, or the store has records of versions 1.x.
  std::atomic<bool> is_due{false};
  std::string next_summary;  // where the pass goes on; empty: at its beginning
};

struct SharedState {
  /// Ok, or kUnavailable with a text for the client: no key may be read now.
  Status check_readable() const;
  /// Whether a tick may take expired keys out of the counts. A paused leader's log must stand still.
  bool may_drain() const { return !is_follower && (member_log == nullptr || !writer.is_paused()); }
  /// Whether other sites may hold the same rows, and so have to hear of deleted keys.
  bool keeps_dead_rows() const {
    return dead_rows.load(std::memory_order_acquire) == DeadRows::kKept;
  }
  /// Also tells the purge policy, the cache, and on a writer the listeners.
  void set_dead_rows(DeadRows to);
  /// Needs `lock`, shared or exclusive.
  RowCoverage coverage() const;
  /// Engine::snapshot(), from which no compaction removes what is flushed or expires later. Needs
  /// `lock`, shared or exclusive.
  std::unique_ptr<EngineSnapshot> take_snapshot();
  void set_watermark(ExpiryWatermark to);
  void set_flush_stamp(uint16_t db, HlcStamp stamp, uint64_t surviving_keys);

  Engine& engine;
  Clock& clock;
  PurgePolicy& purge;
  RowCache cache;
  VersionClock versions;
  CommittedDatabases databases;
  PartLimits part_limits{};
  CommittedParts parts{};
  SiteState site{};
  SlotMoveState moves{};
  FeedBoard feeds{};
  CommittedExpiry expiry{};
  UnsettledPurge unsettled{purge};
  DeadSpace dead_space{};
  KeyspaceLock lock{};
  std::atomic<RecordsState> records{RecordsState::kLoaded};
  std::atomic<CommitLog*> member_log{nullptr};  // the engine's log; null while that is alone
  std::atomic<bool> is_follower{false};         // member_log is one, so no tick commits
  WriterRole writer{};
  std::atomic<DeadRows> dead_rows{DeadRows::kDropped};
  DeadRowChange dead_row_change{};
  SiteLog site_log{};
  KeyInterest interest{};
  std::shared_ptr<KeyUses> uses{};  // these five are null only where there is no Keyspace
  std::shared_ptr<SizeLedger> sizes{};
  std::shared_ptr<SpoolTable> spools{};
  std::shared_ptr<FieldCounts> fields{};
  std::shared_ptr<DatabaseSlots> slots{};
  SetAsideTotals set_aside{};
  CommitListeners listeners{};
  uint64_t commits = 0;  // the last CommitView::number() that was written
};

}  // namespace syntropy
