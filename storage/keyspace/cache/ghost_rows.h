// GhostRows: what the row cache remembers of strings that it doesn't hold.
//
// A write needs the row that it replaces: for the counts, the expiry index and the trees. Of a string
// it needs only the expiry and the digest. A *ghost* has these in 24 bytes, so a SET over a ghost is a
// blind write: it reads nothing from the disk.
//
// A ghost has no key. The row's hash chooses a group of about 32 ghosts, and 53 bits of a second hash
// with a secret seed choose the ghost. So one search in 2^48 finds another key's ghost; in the
// longest possible group, about one in 2^45. The write is stored then too. But what is derived from
// the old row would be wrong: a count, a leaf of the tree, its expiry record or its part records.
//
// A ghost has no version either. The oldest and the newest stamp of all ghosts stand in for it.
//
// Ghosts take the memory of rows, so they must pay for it. A read that a ghost has saved, or would have
// saved, earns as much credit as ghosts fit into the row. Each other read from the engine costs one.
// Without credit no ghost is added, and each such read drops one. So a load of new keys makes no ghosts.
//
// Invariant: the owner erases a key's ghost before the row changes.
//
// On a replica set, overwrites of 1 KB strings that outgrow the cache gain 40%.
//
// Thread safety: one thread at a time.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string_view>
#include <vector>

#include "storage/base/hlc.h"
#include "storage/base/row_block.h"

namespace syntropy {

/// A write that can do with a ghost of the old row.
struct BlindWrite {
  HlcStamp flushed = 0;  // the old row must be newer, or it may be dead
  HlcStamp clock = 0;    // the old row must not be newer, or the write might lose against it
};

/// Each `hash` is RowBlock::hash() of the row key.
class GhostRows {
 public:
  /// `seed`: of the second hash. At first there is no room.
  explicit GhostRows(uint64_t seed = 0) : seed_(seed) {}

  size_t size() const { return size_; }
  size_t bytes() const { return bytes_; }
  /// Drops ghosts until they take no more.
  void set_max_bytes(size_t bytes);
  void clear();

  /// A write that could have used a ghost has found neither that nor the row.
  void note_miss(uint64_t hash) { missed_[hash >> 58] = hash; }
  /// The row was read from the engine.
  void note_read(const RowBlock& row);
  /// How many of those reads a ghost would have saved. Misses that share a place count once.
  uint64_t avoidable_reads() const { return avoidable_reads_; }

  /// `value` is the key's current row, and the key has no ghost. Nothing happens unless the row is a
  /// whole string, and there is credit. Without room, the new ghost takes the place of another.
  void add(uint64_t hash, std::string_view row_key, std::string_view value);
  void erase(uint64_t hash, std::string_view row_key);
  bool contains(uint64_t hash, std::string_view row_key) const;
  /// A block that is_ghost(); empty: there is none. If the key has a ghost, and any ghost's stamp may
  /// be outside the write's bounds, all are dropped.
  RowRef find(uint64_t hash, std::string_view row_key, const BlindWrite& write);

 private:
  struct Ghost {
    uint64_t digest_low;
    uint64_t digest_high : RowDigest::kHighBits;
    uint64_t expiry_low : 36;  // of the time in Unix ms; 0 in both parts: never
    uint64_t expiry_high : 6;
    uint64_t size_log2 : 5;  // of the encoded row, rounded down
    uint64_t fingerprint : 53;
  };
  static_assert(sizeof(Ghost) == 24);
  using Group = std::vector<Ghost>;

  uint64_t fingerprint_of(std::string_view row_key) const;
  // The lowest bits of a hash choose the cache's shard.
  size_t group_of(uint64_t hash) const { return (hash >> 8) % groups_.size(); }
  const Ghost* search(uint64_t hash, std::string_view row_key) const;
  void earn(size_t row_bytes);
  bool make_room(Group& group);
  void remove(Group& group, size_t index);
  Group& next_group() { return groups_[hand_++ % groups_.size()]; }

  uint64_t seed_;
  std::vector<Group> groups_;  // their number stays until there is no ghost
  size_t size_ = 0;
  size_t bytes_ = 0;
  size_t max_bytes_ = 0;
  size_t hand_ = 0;  // chooses the ghosts that are dropped
  size_t credit_ = 0;
  std::array<uint64_t, 64> missed_{};  // recent hashes of note_miss(), by their upper bits
  uint64_t avoidable_reads_ = 0;
  HlcStamp oldest_ = 0;  // of the rows that were added since there was no ghost
  HlcStamp newest_ = 0;
  HlcStamp flushed_ = 0;  // rows up to this stamp are not added
};

}  // namespace syntropy
