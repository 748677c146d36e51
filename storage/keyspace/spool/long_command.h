// LongCommand: what a tick does for a command that reads or changes very many elements. Such a command
// must not hold the keyspace's lock, so it goes on with a snapshot, and its writes go to a spool.
//
// A command announces its work by allow_read() or allow_write(). If it can't go on where it runs, it
// stops, and is_too_long() tells its caller to run it again on a worker.
//
// Invariants
//   1. While there is a snapshot, the tick holds no lock.
//   2. There is a spool only while there is a snapshot.
//
// Thread safety: as the tick.
#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <string_view>

#include "storage/engine/engine.h"
#include "storage/keyspace/commit/tick_lock.h"
#include "storage/keyspace/spool/key_lock_check.h"
#include "storage/keyspace/tick_store.h"
#include "storage/row/collection_edit.h"

namespace syntropy {

class SpoolWriter;
struct CopySource;

class LongCommand {
 public:
  /// All are the tick's, and must outlive this.
  LongCommand(TickStore& store, TickLock& lock, KeyLockCheck& key_locks)
      : store_(store), lock_(lock), key_locks_(key_locks) {}

  void begin_command() {
    parts_read_ = 0;
    is_too_long_ = may_spool_ = false;
  }
  bool is_too_long() const { return is_too_long_; }

  /// The command is about to read so many parts. If they are many, a command that only reads goes on
  /// with a snapshot. False: it may not use the disk here, and reads no further.
  bool allow_read(uint64_t parts);
  /// For a command that holds the lock shared, and reads only this key. If a pending spool copies a
  /// value there, the command goes on with the snapshot of its source: `db` is the source's database,
  /// and the command must read the source's key instead. Null: there is no source.
  std::shared_ptr<const CopySource> read_copy_source(uint16_t db, std::string_view key);
  /// Null unless the command has gone on with a snapshot.
  const std::shared_ptr<const EngineSnapshot>& snapshot() const { return snapshot_; }
  /// For Tick::end_shared(): the tick reads the present rows again, and has no spool.
  void end_snapshot();

  /// The caller can run the current command again with a SpoolWriter, if it turns out to be long.
  void offer_spool() { may_spool_ = true; }
  bool may_spool() const { return may_spool_; }
  /// Whether a change of so many elements and bytes is too short for a spool.
  bool fits_tick(uint64_t changes, uint64_t bytes = 0) const {
    return store_.shared().part_limits.fits_tick(changes, bytes);
  }
  /// The command is about to change so many elements and bytes in all. False: it is too long.
  bool allow_write(uint64_t changes, uint64_t bytes) {
    if (may_spool_ && !fits_tick(changes, bytes)) is_too_long_ = true;
    return !is_too_long_;
  }
  /// allow_write() of these changes. Always true if no spool was offered.
  bool allow_changes(std::span<const ElementChange> changes);
  /// The command is about to make a write that no spool takes. False: it is in a tick that spools, and
  /// must write nothing.
  bool allow_other_write();
  /// For SpoolWriter::begin(), with the lock shared. Until Tick::end_shared(), the command reads a snapshot,
  /// and the tick's put_elements(), change_elements() and erase() go to `spool`. They don't say which
  /// changes make a difference.
  void begin_spooling(SpoolWriter& spool);
  /// Null unless the tick spools.
  SpoolWriter* spool() const { return spool_; }

 private:
  void freeze(std::shared_ptr<const EngineSnapshot> snapshot);
  void freeze_present();

  TickStore& store_;
  TickLock& lock_;
  KeyLockCheck& key_locks_;
  std::shared_ptr<const EngineSnapshot> snapshot_;
  SpoolWriter* spool_ = nullptr;

  // The current command.
  uint64_t parts_read_ = 0;
  bool is_too_long_ = false;
  bool may_spool_ = false;
};

}  // namespace syntropy
