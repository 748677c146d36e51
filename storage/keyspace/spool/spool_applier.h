// SpoolApplier: turns the chunks of pending spools into parts, one chunk in each commit. It erases a
// header behind its last chunk, and removes garbage.
//
// A chunk is *merged*: its elements have the version in the header, whenever they are written. So any
// node may apply a spool, at any time and more than once, and a later write of the key always wins.
//
// The writer of the log applies spools, and its replicas follow it. A replica that is promoted goes on
// where the log has ended. A node that discards writes which its primary lacks drops its spools
// (storage/merge/log_applier.h).
//
// Thread safety: any thread that may wait for the disk, and doesn't hold the keyspace's lock.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <string_view>

#include "storage/keyspace/spool/spool_table.h"
#include "storage/keyspace/tick.h"

namespace syntropy {

/// The routing generation of a spool's own ticks. They go on while slots are about to move.
inline constexpr uint64_t kSpoolGeneration = UINT64_MAX - 1;

class SpoolApplier {
 public:
  /// `keyspace` must outlive this.
  explicit SpoolApplier(Keyspace& keyspace);

  /// False: step() would do nothing now.
  bool has_work() const;
  /// Whether the shard has yet to commit many steps. A client's write would wait for all of them, so the next step
  /// should wait instead.
  bool is_ahead_of_replicas() const;
  /// At most one commit. True: call it again. Errors are those of reading and of Tick::commit().
  Result<bool> step();
  /// Steps until no spool is pending, or this node may not write.
  Status finish();

  /// Steps, or waits for the node that does, until `done()`. kUnavailable: nothing has moved for a
  /// minute. Otherwise errors as step().
  Status await(const std::function<bool()>& done);

 private:
  bool may_write() const;
  bool awaits_claim() const;
  void begin_tick(Tick& tick, ReadTier tier) const;
  Status apply_next(const SpoolTable::Pending& spool);
  Status apply(const SpoolTable::Pending& spool, uint32_t number,
               std::span<const ElementChange> changes);
  void end_spool(TickStore& store, const SpoolTable::Pending& spool) const;
  Status remove_some_garbage();

  Keyspace& keyspace_;
  SpoolTable& table_;
};

/// Writes a header or a chunk; an empty value erases it.
void put_spool_record(TickStore& store, const SpoolKey& key, std::string_view value);

/// Merges the changes into the parts of the header's value. False, and nothing is written: the value
/// was deleted or replaced since. Reads that fail are reported to the TickRows.
bool apply_spooled_changes(TickStore& store, const SpoolHeader& header,
                           std::span<const ElementChange> changes);

/// Keyspace::freeze() at a moment when no spool is pending, so that every value is whole. Errors as
/// SpoolApplier::await().
Result<FrozenRows> freeze_whole_values(Keyspace& keyspace, const std::function<void()>& frozen);

}  // namespace syntropy
