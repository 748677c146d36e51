// PurgePolicy: which dead rows may be removed for good when the engine compacts.
//
// A tombstone has to stay as long as another site may still hold the row that it deletes. A store that is
// no site has nobody to tell, so its dead rows may go at once (kImmediate). Of a site (kNever) those rows
// alone may go that a flush has killed: no merge takes them in where the stamp is known. The rest is removed by
// proof (RowPurger::purge_row()).
//
// What counts as dead:
//   1. tombstones;
//   2. rows that expired at or before the drained watermark: the keyspace has already taken them
//      out of its counts and indexes, so nobody needs to see them go;
//   3. rows of a database that was flushed at or after their version.
// Parts, their records and the records of the expiry index go only when they are flushed. Other local records,
// and rows that cannot be decoded, are never dropped.
//
// Whoever raises the watermark or a flush stamp does so only once the record that says so is
// durable, and committed in its shard: a compaction acts on it for good, and must not run ahead of what a restart
// remembers or of what a truncation leaves.
//
// Dropping a dead row never brings an older version of it back. It does take the row out of open
// snapshots (storage/engine/rocks/rocks_engine.cc, PurgeAdapter). So the watermark and the flush stamps
// also wait for the snapshots in which the row was alive (Keyspace::settle_purge()).
//
// Thread safety: all functions may be called from any thread at any time.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "storage/engine/engine.h"
#include "storage/keyspace/space/dropped_keys.h"
#include "storage/row/version.h"

namespace syntropy {

class PurgePolicy final : public PurgeFilter {
 public:
  enum class Mode {
    kNever,      // dead rows stay, but for flushed ones; sites
    kImmediate,  // dead rows go with the next compaction that meets them; all other stores
  };

  explicit PurgePolicy(Mode mode);

  bool may_drop(std::string_view key, std::string_view value) const override;

  /// Rows with an expiry at or before `expires_at_ms` (Unix time) may go, within the limit. Moves back
  /// with that alone.
  void set_drained_watermark(uint64_t expires_at_ms);
  /// Rows that expire at `expires_at_ms` or later may be alive, whatever is set after this: until the
  /// next call. Without one there is no limit.
  void limit_drained_watermark(uint64_t expires_at_ms);
  /// Rows of the physical database `db` with a stamp not above `stamp` may go. Moves back by
  /// forget_flush_stamps() alone.
  void set_flush_stamp(uint16_t db, HlcStamp stamp);

  /// The store has forgotten all flushes, with its rows.
  void forget_flush_stamps();

  /// What WATCH has to know of the keys that may_drop() has let go.
  DroppedKeys& dropped_keys() const { return dropped_; }

  /// While true, nothing may go, whatever the mode.
  void set_suspended(bool suspended) { is_suspended_.store(suspended); }

  void set_mode(Mode mode) { mode_.store(mode, std::memory_order_relaxed); }
  Mode mode() const { return mode_.load(std::memory_order_relaxed); }

 private:
  mutable DroppedKeys dropped_;
  std::atomic<Mode> mode_;
  std::atomic<bool> is_suspended_{false};
  std::atomic<uint64_t> drained_watermark_ms_{0};
  std::atomic<uint64_t> drained_limit_ms_{UINT64_MAX};
  // By physical database, 0: never flushed. Zeroed lazily by the system, so that databases that
  // nobody uses take no memory.
  struct Free {
    void operator()(std::atomic<HlcStamp>* stamps) const;
  };
  std::unique_ptr<std::atomic<HlcStamp>[], Free> flush_stamps_;
};

}  // namespace syntropy
