// Offline work: writes that can't go to the group as rows, because they may be older than its watermark.
// They are those of a retired site that rejoins, and the keys that an edge has before it joins.
//
//   1. find_offline_work() reads what has changed since a stamp.
//   2. store_offline_work() keeps that beside the libraries, so it outlasts a crash.
//   3. merge_offline_work() joins each value with the one that the store has now, as a link would. It makes
//      the difference a new write, and drops that piece of the work in the same commit.
//
// So increments add up, the later of two assignments wins, and what has not changed stays out.
//
//   name  := 00 "offline/" number:u64be
//   piece := since:u64 rows         rows as in storage/merge/set_aside.h; a key's elements follow its first row
//
// Thread safety: as the tick, which may read the disk. Those that write need the lock.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "storage/keyspace/tick.h"
#include "storage/merge/set_aside.h"
#include "storage/row/sites/site_list.h"

namespace syntropy {

/// All of the work is in memory once.
inline constexpr uint64_t kMaxOfflineBytes = uint64_t{1} << 30;

/// A key's first row, without elements, and then its changed elements as parts.
using OfflineKey = std::vector<EncodedRow>;

struct OfflineWork {
  HlcStamp since = 0;  // the group has had all writes up to it; 0: it has had none of these keys
  std::vector<OfflineKey> keys;
};

struct UnsentKey {
  uint16_t db = 0;
  std::string key;
  bool is_deleted = false;
};

struct UnsentKeys {
  uint64_t count = 0;
  std::vector<UnsentKey> first;  // in the order of the store
};

/// The scope in which a site writes.
KeyScope write_scope_of(const Site& site);

/// The keys that `scope` may write, and that have changed after `since`. It reads all keys of their slots.
Result<UnsentKeys> list_unsent_keys(Tick& tick, const KeyScope& scope, HlcStamp since,
                                    size_t max_keys);
/// The same keys with their changes. kInvalidArgument: they exceed kMaxOfflineBytes.
Result<OfflineWork> find_offline_work(Tick& tick, const KeyScope& scope, HlcStamp since);
Status store_offline_work(Tick& tick, const OfflineWork& work);
/// Of a store that is about to become that edge. The keys under its write prefixes may be older than the
/// hub's watermark, so they become offline work. Returns a key that the edge may only read, if there is
/// one; the caller then abandons the tick.
Result<std::optional<std::string>> make_keys_offline_work(Tick& tick, const Site& own);

struct OfflineMerge {
  enum class Outcome : uint8_t {
    kNoWork,
    kWaits,  // until the store has loaded the group's keys
    kMerged,
  };

  Outcome outcome = Outcome::kNoWork;
  uint64_t keys = 0;
  /// Counters that the group has reset and forgotten. Which of their increments it had seen is not known.
  uint64_t unknown_counters = 0;
};

/// Merges the next piece, of about a MiB. The store is linked.
Result<OfflineMerge> merge_offline_work(Tick& tick);

}  // namespace syntropy
