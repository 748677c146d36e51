// DroppedKeys: what a shard's member remembers of the keys whose dead rows are gone, for WATCH.
//
// A watch of an absent key breaks if the key comes and goes. The key's dead row shows that, until a write-back or a
// compaction drops it. The node at which WATCH ran sees the write itself. But a watch may go on at the next primary
// or behind a proxy, and a follower makes no writes. So each member notes the rows that it drops, in a table of
// fixed size. A bucket has its newest row, and the greatest stamp of the rows that it has forgotten.
//
// Invariant: fate() says kStayedAbsent only if no dropped row of the key is later than `since`.
//
// Memory: 1.6 MiB, from begin() on. Before that nothing is noted, as suits a store in no shard.
//
// Thread safety: any thread. It never waits for the disk.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <mutex>
#include <string_view>
#include <vector>

#include "storage/base/hlc.h"
#include "storage/base/slot_ranges.h"

namespace syntropy {

class DroppedKeys {
 public:
  static constexpr size_t kBuckets = size_t{1} << 16;
  /// For set_own_writes_from(): the store is a follower.
  static constexpr HlcStamp kNoOwnWrites = UINT64_MAX;

  enum class Fate : uint8_t { kStayedAbsent, kUnknown, kCameAndWent };

  /// The store is a member, and rows up to that stamp may have gone unnoted: before this start, or at the source
  /// of a snapshot.
  void begin(HlcStamp unknown_up_to);
  /// A follower has replayed a commit of a leader whose clock stood there. What had gone before begin() is older.
  void note_leader(HlcStamp clock);
  /// This node's own ticks have made all writes above that stamp.
  void set_own_writes_from(HlcStamp stamp) { own_writes_from_ = stamp; }
  /// The first row of a key is about to be dropped. `stamp` is that of its version.
  void note_dropped(std::string_view row_key, HlcStamp stamp);
  /// These slots have come without their dead rows, from a shard whose clock stood there.
  void note_arrival(const SlotRanges& slots, HlcStamp clock);

  /// Of a key that was absent at the stamp `since`, and has no row now. `has_seen_own_writes`: the caller knows
  /// what this node's ticks have written since then, and asks only about other writes.
  Fate fate(std::string_view row_key, HlcStamp since, bool has_seen_own_writes) const;

 private:
  struct Bucket {
    uint64_t hash = 0;  // of the row key
    HlcStamp stamp = 0;
    HlcStamp forgotten_up_to = 0;
  };

  std::atomic<bool> has_begun_{false};
  std::atomic<HlcStamp> own_writes_from_{0};

  mutable std::mutex mutex_;  // guards all below
  HlcStamp unknown_up_to_ = 0;
  std::vector<Bucket> buckets_;
  std::vector<HlcStamp> arrived_at_;  // by slot; empty: no slot has arrived
};

}  // namespace syntropy
