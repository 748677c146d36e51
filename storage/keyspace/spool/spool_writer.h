// SpoolWriter: runs one long write without holding the keyspace's lock for long.
//
//   1. begin() locks the command's keys against other writers. Its tick, the *reader*, goes on with a
//      snapshot and without the lock.
//   2. The command runs in the reader. The reader's writes come here: one collection is replaced or
//      changed, and other keys may be deleted. Many changes go to the store as chunks, which nobody
//      sees. The command doesn't read what it has written.
//   3. commit() writes the heads, the first chunk and the spool's header in one tick. With that commit
//      the whole command has happened, also after a crash or a failover. If the changes are few, they
//      are all in that tick, and there is no header.
//   4. A SpoolApplier turns the other chunks into parts. Until then the collection is locked.
//      If it is a copy, readers may use its source meanwhile (copy_source.h).
//
// Expiry, eviction, flushes and other nodes' rows don't wait for locks. If one of them changes a key
// that the command has read, commit() says so, and the command runs again.
//
// Thread safety: one thread, which may wait for the disk. It holds the keyspace's lock only where a
// function says so.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "storage/keyspace/spool/copy_source.h"
#include "storage/keyspace/tick.h"
#include "storage/row/spool_records.h"

namespace syntropy {

class SpoolWriter {
 public:
  /// `pace` is called before each chunk is written, and may wait. `keyspace` must outlive this.
  explicit SpoolWriter(Keyspace& keyspace, std::function<void()> pace = {});
  /// Unlocks the keys. The chunks are garbage, unless the header was committed.
  ~SpoolWriter();
  SpoolWriter(const SpoolWriter&) = delete;
  SpoolWriter& operator=(const SpoolWriter&) = delete;

  /// `reader` has begun a command with ReadTier::kDisk, and holds no lock. It stays in this mode until
  /// end_shared(). False: one of the keys is locked.
  bool begin(Tick& reader, std::span<const std::string_view> keys);
  /// Ok, or why a chunk or a run could not be written or read. The reader has failed then.
  const Status& status() const { return status_; }
  /// The command needs a write that can't be spooled, so it must run in an ordinary tick.
  bool is_unfit() const { return is_unfit_; }

  /// False: the command has only read. Its reply holds as of its snapshot, so it is never stale.
  bool writes() const { return target_ || !erased_.empty(); }

  enum class Outcome : uint8_t {
    kWritten,
    kStale,  // nothing is written: run the command again
  };
  /// `tick` has begun a command, and holds the lock exclusively. The caller commits it. Gives it the
  /// reader's events and count of changes. The reader must not have failed, and this is not unfit.
  Outcome commit(Tick& tick);
  /// For a caller that holds the lock exclusively, and writes the keys itself before commit().
  void unlock_keys();
  /// After commit(), if the same tick may have set the expiry of a copy, and has changed nothing else of
  /// it. Readers then go on using the source.
  void follow_expiry(Tick& tick);

  // --- for the reader. Databases have the numbers that clients see. -----------------------------------

  /// `live_row` is empty if the key is absent.
  void note_read(uint16_t db, std::string_view key, RowRef live_row);
  /// Whether replace() or edit() was called.
  bool has_target() const { return target_.has_value(); }
  void replace(uint16_t db, std::string_view key, RowKind kind, uint64_t expires_at_ms);
  /// What the command puts in place is the collection at this key, with all its contents and its expiry.
  void note_copy(uint16_t physical_db, std::string_view key);
  /// The changes that follow are to the collection at the key, which replace() may have begun.
  /// False: they continue earlier ones.
  bool edit(uint16_t db, std::string_view key, RowKind kind);
  /// A kPut, or the kRemove of a live element. No name comes twice.
  void add(const ElementChange& change);
  void erase(uint16_t db, std::string_view key) { erased_.emplace_back(db, key); }
  void set_unfit() { is_unfit_ = true; }
  /// nullopt: the command doesn't change that.
  std::optional<bool> will_exist(uint16_t db, std::string_view key) const;
  /// Above all that were given before. Takes the keyspace's lock.
  Version next_version();

  // --- for ElementSorter -----------------------------------------------------------------------------

  /// Stores a piece of a run, and returns its number. Numbers follow each other.
  uint32_t write_run(std::string_view bytes);
  /// Reads and erases it. Empty after an error.
  std::string take_run(uint32_t number);

 private:
  struct Read {
    uint16_t db = 0;
    std::string key;
    RowRef live_row;
  };
  struct Target {
    uint16_t db = 0;
    std::string key;
    RowKind kind = RowKind::kHash;
    bool replaces = false;
    uint64_t expires_at_ms = 0;  // if it replaces
    uint64_t elements = 0;       // that the value has after the changes so far, or more

    bool is_past(uint64_t now_ms) const { return expires_at_ms != 0 && expires_at_ms <= now_ms; }
  };

  bool is_target(uint16_t db, std::string_view key) const;
  void write_full_chunks();
  void fail(const Status& error);
  bool reads_hold(Tick& tick) const;
  void commit_target(Tick& tick, const Target& target);
  void commit_header(Tick& tick, const Target& target, std::span<const ElementChange> first);

  Keyspace& keyspace_;
  const std::function<void()> pace_;
  Tick* reader_ = nullptr;
  SpoolId id_ = 0;  // 0: not begun
  Status status_;
  bool is_unfit_ = false;

  std::vector<Read> reads_;
  std::vector<std::pair<uint16_t, std::string>> erased_;
  std::optional<Target> target_;
  std::optional<CopySource> source_;
  std::vector<std::string> held_ = {
      std::string()};        // chunks in memory; the last one is being filled
  size_t last_changes_ = 0;  // in the last of them
  uint64_t changes_ = 0;     // in all, and their bytes
  uint64_t bytes_ = 0;
  uint32_t chunks_ = 0;      // that are in the store
  uint32_t runs_ = 0;        // pieces of runs that were written...
  uint32_t runs_taken_ = 0;  // ...and erased again
};

}  // namespace syntropy
