// KeyLockCheck: keeps a tick's commands away from the keys that spools have locked (spool_table.h).
// A command that meets such a key fails, and its caller runs it again when the key is free.
//
// Thread safety: as the tick.
#pragma once

#include <atomic>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "storage/keyspace/commit/tick_lock.h"
#include "storage/keyspace/spool/locked_key.h"
#include "storage/keyspace/tick_store.h"

namespace syntropy {

class KeyLockCheck {
 public:
  /// Both are the tick's, and must outlive this.
  KeyLockCheck(TickStore& store, const TickLock& lock) : store_(store), lock_(lock) {}

  /// While false, every key is allowed. It is false at first.
  void set_enabled(bool is_enabled) { is_enabled_ = is_enabled; }
  void begin_command() { locked_key_.reset(); }

  /// Whether the command may use the key: for writing, if the tick holds the lock exclusively. False: the
  /// command has failed.
  bool allows(std::string_view key) {
    return !store_.shared().parts.has_locks.load(std::memory_order_relaxed) || check_table(key);
  }
  /// The key that has stopped the current command. nullopt: none has, or that key's spool has failed,
  /// so waiting is of no use.
  const std::optional<LockedKey>& locked_key() const { return locked_key_; }
  bool is_locked_out() const { return locked_key_.has_value(); }

  /// The tick takes a snapshot now, which has only a part of each pending spool's collection.
  void begin_snapshot();
  void end_snapshot() { partial_keys_.clear(); }
  /// allows() for a tick that reads its snapshot.
  bool allows_in_snapshot(std::string_view key);

 private:
  bool check_table(std::string_view key);
  void lock_out(std::string_view key);

  TickStore& store_;
  const TickLock& lock_;
  bool is_enabled_ = false;
  std::optional<LockedKey> locked_key_;
  std::vector<std::string> partial_keys_;  // whose spools were pending in the snapshot
};

}  // namespace syntropy
