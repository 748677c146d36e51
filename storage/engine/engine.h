// Engine: an ordered, durable byte map. A node's engine is a LoggedEngine
// (storage/engine/logged/logged_engine.h) over RocksDB's tables. Tests use a MemoryEngine
// (tests/support/memory_engine.h), alone or in the place of those tables.
//
// Order of durability: write() makes a batch visible to all readers at once and survives the end of
// the process, if health() is ok after it; sync() makes everything written before its call survive
// the loss of power. The tables below a LoggedEngine keep their writes only from a sync() on, and after
// a crash they hold a prefix of them.
//
// Failure: when the disk doesn't take what write() or sync() gave it, the engine is *degraded*:
// from then on every write() and sync() returns an error at once and reads go on, until recover()
// succeeds. A batch that was applied and could not be stored is not an error of write(): it stays
// visible, as what a failed sync() covered does, and is durable once recover() has succeeded;
// without that it may be gone or there after a restart, and no later one is there without it. So
// whoever acknowledges a write asks health() after it. A failed sync is never retried in place:
// recover() rewrites what was not durable into new files. A member of a shard cuts its log at the synced offset
// for that, so the end of the process during recover() may take its unsynced batches.
//
// Thread safety: all functions may be called from any thread at any time.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "storage/base/row_block.h"
#include "storage/base/status.h"
#include "storage/engine/memory_divider.h"

namespace syntropy {

class CommitLog;

/// How far a read may go.
enum class ReadTier {
  kMemory,  // never waits for the disk; kIncomplete when the answer isn't in memory, ours or the
            // kernel's page cache
  kDisk,    // wherever it is
};

/// What a writer knows of the value that it replaces. It changes only what the write costs.
enum class PriorValue : uint8_t {
  kUnknown,
  kAbsent,   // the store has no such key: this must be true
  kSimilar,  // if there is a value, the new one has long stretches of it, maybe at other offsets
};

/// A new value for a key whose stored value the writer has at hand.
struct BlockChange {
  RowRef base;     // what the store has
  RowRef current;  // what it is to have; it may be a partial block over `base`
  /// No PurgeFilter has been free to drop `base`, and none will be before the write has ended. This must
  /// be true: the engine may then store only what differs from `base`.
  bool is_base_kept = false;
  /// `base` had to be read from the tables, and its cache has little room. It changes only what the
  /// write costs.
  bool is_base_cold = false;
  /// Set by write(): the stored block has taken the new value, and is `current` now. `base` has the old
  /// value then, unless it is partial.
  bool is_in_place = false;

  void make_whole() {
    if (current->is_partial()) current = current->make_whole();
  }
};

/// One change of a commit of the write-ahead log (commit_log.h).
struct CommitChange {
  std::string_view key;
  uint32_t number = 0;    // of the key in its segment: 0, 1, ... in the order of their first changes
  bool is_first = false;  // of that key in the segment
  bool erases = false;
};

/// Says whose an attachment of a commit is. The numbers are stored.
enum class AttachmentTag : uint8_t {
  kLineage = 0,  // the engine's own
  kTrees = 1,
  kArchive = 2,
  kKeyspace = 3,
  kMoves = 4,
};

/// Appends an attachment to `*out`, or nothing. `changes` are those of the batch, in its order. It is called
/// within Engine::write(), before anything has changed, and must not use the engine.
using Attacher = std::function<void(std::span<const CommitChange> changes, std::string* out)>;

/// Changes that become visible together. Filled by one thread; reusable after clear().
class EngineBatch {
 public:
  virtual ~EngineBatch() = default;
  virtual void put(std::string_view key, std::string_view value) = 0;
  virtual void erase(std::string_view key) = 0;
  // The same with a block that the engine may keep, in place of a copy.
  virtual void put_block(const RowRef& block, PriorValue /*prior*/) {
    put(block->key(), block->value());
  }
  virtual void erase_block(const RowRef& block, PriorValue /*prior*/) { erase(block->key()); }
  /// put_block() of `change->current`, which is not partial any more once it is written. `change` must
  /// stay until then. The batch has no other change of the key.
  virtual void replace_block(BlockChange* change, PriorValue prior) {
    change->make_whole();
    put_block(change->current, prior);
  }
  /// Bytes that travel with the commit in the log, and mean nothing to the engine. One for each tag, until
  /// clear(). An engine without a log ignores them, as it does the three functions below.
  virtual void attach(AttachmentTag /*tag*/, Attacher /*attacher*/) {}
  /// When the commit was made, in Unix time.
  virtual void set_time_ms(uint64_t /*time_ms*/) {}
  /// How many changes it has so far, which is the index of the next one for an Attacher.
  virtual size_t changes() const { return 0; }
  /// After Engine::write(), until clear(): where its commit ends in the log. 0: it has made none.
  virtual uint64_t log_end() const { return 0; }
  virtual void clear() = 0;
  virtual bool empty() const = 0;
  /// About the bytes of its keys and values.
  virtual size_t bytes() const = 0;
};

/// The store as it was when the snapshot was taken. Must be gone before its engine.
class EngineSnapshot {
 public:
  virtual ~EngineSnapshot() = default;
  /// `held` lives at least as long as the snapshot.
  void hold(std::shared_ptr<const void> held) { held_ = std::move(held); }
  /// `current` was its key's stored value at some moment since the snapshot was taken. True if the
  /// snapshot has this value too; the block then keeps it while the snapshot lives. False may also mean
  /// that the engine doesn't know. Any thread.
  virtual bool has(const RowBlock& /*current*/) const { return false; }

 private:
  std::shared_ptr<const void> held_;
};

/// Walks keys in ascending byte order. One thread at a time. Views live until the next move.
class EngineIterator {
 public:
  virtual ~EngineIterator() = default;
  virtual void seek(std::string_view key) = 0;  // first key >= `key`
  /// seek() for a caller that reads no key from `end` on: until the next seek, those may be left out.
  /// So the iterator need not pass over the keys behind `end` that are erased, or newer than its snapshot.
  virtual void seek_before(std::string_view key, std::string_view /*end*/) { seek(key); }
  virtual void next() = 0;
  /// False at the end of the range and after an error: ask status().
  virtual bool valid() const = 0;
  virtual std::string_view key() const = 0;
  virtual std::string_view value() const = 0;
  virtual Status status() const = 0;
};

struct EngineStats {
  uint64_t live_bytes = 0;  // estimate of the live data on disk
  uint64_t disk_bytes = 0;  // all table files
  uint64_t memtable_bytes = 0;  // all that is not in table files yet: dirty keys and memtables
  uint64_t block_cache_bytes = 0;
  uint64_t block_cache_capacity = 0;
  uint64_t table_reader_bytes = 0;
  uint64_t pending_compaction_bytes = 0;
  uint64_t files = 0;
  bool write_stalled = false;
  uint64_t recoveries = 0;    // from a failure, since the start
  bool dropped_tail = false;  // the start dropped a tail of the log that had never been synced
  bool has_damaged_log = false;  // the start dropped commits that were synced, or may have been
  /// Further figures by name, for INFO; names in snake_case without ':' or blanks.
  std::vector<std::pair<std::string, std::string>> more;
};

/// How long the disk takes for the write-ahead log. No time counts that a slow but sound disk needs for the
/// bytes, so a large commit doesn't look like a stall.
struct DiskActivity {
  uint64_t waiting_ms = 0;    // of the oldest append or sync that is under way; 0: there is none
  uint64_t syncs = 0;         // that have ended since the start
  uint64_t last_sync_ms = 0;  // that the last of them took
};

/// A file of the store that cannot be read in some places.
struct DamagedFile {
  std::string path;
  std::string error;
  std::string first_key;  // of all in the file
  std::string last_key;   // the same
  uint64_t places = 0;    // known so far that ReadAroundDamage leads around; 0: there is no way
};

/// While it lives, this thread reads as if there were nothing where a file is known to be damaged.
/// What it doesn't find may have been lost there; what it does find may have been replaced or
/// deleted by that. For those who can tell, to mend it.
class ReadAroundDamage {
 public:
  ReadAroundDamage();
  ~ReadAroundDamage();
  ReadAroundDamage(const ReadAroundDamage&) = delete;
  ReadAroundDamage& operator=(const ReadAroundDamage&) = delete;

  /// Whether this thread has one.
  static bool active();

 private:
  const bool before_;
};

/// A change of one of the records that belong to this node alone. An absent value erases the record.
struct OwnChange {
  std::string_view name;
  std::optional<std::string> value = {};
};

class Engine {
 public:
  virtual ~Engine() = default;

  /// kNotFound when absent; kIncomplete as ReadTier says; kCorruption and kIoError name the file
  /// where that is known. `value` is replaced.
  virtual Status get(std::string_view key, ReadTier tier, std::string* value) = 0;
  /// The same as of a snapshot. May wait for the disk.
  virtual Status get_at(const EngineSnapshot& snapshot, std::string_view key, std::string* value);

  virtual std::unique_ptr<EngineBatch> new_batch() = 0;
  /// Applies `batch` atomically. Batches are applied in the order of the calls. Ok: it is visible,
  /// and stored if health() is ok now. An error: it is not visible. An empty batch is no commit.
  virtual Status write(EngineBatch& batch) = 0;
  /// Everything whose write() returned before this call is durable when it returns ok.
  virtual Status sync() = 0;

  /// Its write-ahead log, which lives as long as the engine. Null for the tables below a LoggedEngine.
  virtual CommitLog* log() { return nullptr; }

  /// A record that belongs to this node alone, and is not in the log (own/own_records.h). nullopt: there is none.
  /// An engine without a log keeps such records among its meta records.
  virtual Result<std::optional<std::string>> get_own(std::string_view name);
  /// Changes such records atomically, in every role. No name comes twice. Ok: the changes are durable. An error
  /// degrades the engine, and a start may find them. Call sync() first if the commits so far must be durable before.
  virtual Status write_own(std::span<const OwnChange> changes);
  /// write_own() of one record.
  Status put_own(std::string_view name, std::optional<std::string> value) {
    const OwnChange change{name, std::move(value)};
    return write_own({&change, 1});
  }

  /// Ok, or why the engine is degraded. Cheap when ok.
  virtual Status health() const = 0;
  /// Cheap, and takes no lock, so it answers while the disk hangs.
  virtual DiskActivity disk_activity() const { return {}; }
  /// Whether writes are being slowed down, or soon will be. Work that can wait should. Cheap.
  virtual bool is_behind() const { return false; }
  /// Whether a small change of this long, stored row is costly now: the engine would write all of the row
  /// once more, and such rows take much of its write buffer already.
  virtual bool is_costly_to_change(const RowBlock& /*stored*/) const { return false; }
  /// Tries to leave the degraded state; ok at once when healthy.
  virtual Status recover() = 0;
  /// The last write of a clean stop: makes everything durable, so that the next start has nothing to
  /// replay. Reads go on. After an error, or without this call, the next start recovers as after a crash.
  virtual Status close() { return sync(); }

  virtual std::unique_ptr<EngineSnapshot> snapshot() = 0;
  /// Iterates lower <= key < upper (empty upper: no bound). `snapshot` null: the store as of now.
  virtual std::unique_ptr<EngineIterator> iterate(std::string lower, std::string upper,
                                                  const EngineSnapshot* snapshot) = 0;

  /// Makes a directory that is a complete store of its own, hard-linked where possible.
  /// `dir` must not exist; its parent must.
  virtual Status checkpoint(const std::string& dir) = 0;
  /// Writes all that is in memory to table files. A member of a shard writes only the segments that are
  /// closed and committed (commit_log.h).
  virtual Status flush() = 0;
  /// Compacts lower <= key < upper (both empty: all), so that dead rows are removed. Ends soon
  /// after `cancelled`, which may be null, has become true, with kUnavailable.
  virtual Status compact(std::string_view lower, std::string_view upper,
                         std::atomic<bool>* cancelled = nullptr) = 0;

  /// Those that a read or a compaction has met since the start, and that are still in use. What is
  /// damaged doesn't degrade the engine: all else is read and written, and compactions are put off.
  virtual std::vector<DamagedFile> damaged_files() const { return {}; }
  /// Says that all that the damaged places of `file` held lies elsewhere by now. Makes that durable,
  /// writes the rest of the file anew, and is done with it. kUnavailable: more places are damaged
  /// than damaged_files() had told in `file`, or it is still in use. `cancelled` as in compact().
  virtual Status replace_damaged(const DamagedFile& /*file*/,
                                 std::atomic<bool>* /*cancelled*/ = nullptr) {
    return {};
  }
  /// To be called about once a second. `now_ms` is monotonic.
  virtual void tend(uint64_t /*now_ms*/) {}

  /// Of the cache of what was read from files; an engine without files has none.
  virtual CacheUse block_cache_use() const { return {}; }
  virtual void set_block_cache_bytes(uint64_t /*bytes*/) {}

  virtual EngineStats stats() const = 0;
  /// How many bytes there are between each two of `bounds`, which ascend, as they are stored:
  /// about, and one fewer than bounds.
  virtual std::vector<uint64_t> sizes(const std::vector<std::string>& bounds) const = 0;
};

/// Decides during compaction which records may be dropped. Called from the engine's own threads.
/// Must be pure in its own state, thread-safe and fast.
class PurgeFilter {
 public:
  virtual ~PurgeFilter() = default;
  virtual bool may_drop(std::string_view key, std::string_view value) const = 0;
};

}  // namespace syntropy
