// RowCache: the rows used lately, ready to be read without RocksDB.
//
// A read that hits costs a hash and a short lock of one shard; one from RocksDB's block cache costs
// several times that. Every write needs the row it replaces (to keep counts, the expiry index and
// versions right), so the cache carries the write path as well.
//
// Coherence. The cache never shows a row other than the engine's current one:
//   1. A commit hides the rows that it is about to write (begin_commit), writes the engine, then
//      shows the new ones (end_commit). In between, readers go to the engine, where the whole batch
//      becomes visible at one moment.
//   2. A reader that missed may fill in what the engine gave only if no commit has touched the
//      key's stripe, 1/64 of a shard, since the miss (its generation is unchanged) and none is
//      under way there.
//   3. A pass over many rows notes the generations of all stripes before it reads. Rule 2 holds for
//      each row that it offers, and nothing may have been evicted from the stripe either: the row may
//      have been held, and changed in place, which moves no generation on.
//   4. A follower's engine replays without the cache. It erases each changed row before readers see the commit,
//      and nothing is filled in that was missed before the replay has ended.
//
// A block says itself whether it is held (RowBlock::Cached), so a commit that has the held block hides
// it, and shows it again after a change in place, without a search or a lock:
//
//   kNo ──insert──> kShown ──begin_commit──> kHidden        it is the commit's base
//    ^                │    └───────────────> kHiddenByKey   it was searched; its stripe counts the commit
//    └────evict───────┘     A hidden block is never evicted. The commit's end shows or drops it.
//
// Admission. A row that was read is held. A row that is written where none was is held while there
// is room beyond kReadersBytes, so that what was written lately need not be read from a table file
// when it is written or read again; and beyond that only while readers miss rows that are there:
// each such miss pays for kAdmissionsPerMiss of them. So a load of new keys, which nobody reads,
// evicts nothing but where a set is full, and leaves the memory of a small cache alone.
//
// Absent rows. If the store was empty when it was opened, the cache has seen every row. It remembers the
// keys of those that it has dropped or not admitted (uncached_keys.h). So a key that is new needs no
// look into the engine. That ends when these keys would take more than 1/8 of the capacity.
//
// Ghosts. Of a string that it drops or doesn't admit, the cache may keep what a write needs to replace
// it (ghost_rows.h). A key has no ghost while its row is held or a commit writes it. Ghosts take up to
// 2/3 of the capacity.
//
// Shape: 64 shards of sets of 16 ways. A way is one word: the block's address, 16 bits of the hash to
// tell most others by, and four more bits; so that a lookup nearly always touches one line of the set and
// then the block. A shard doubles its sets as they fill, and shrink() halves them again.
//
// Bounded: the bytes of the rows held and of the sets stay below the capacity; a hand goes round over
// the ways and evicts those not used since it last came by (CLOCK). Rows above 1/8 of a shard aren't held.
//
// Thread safety: any thread. Commits of one key are serialized by the keyspace's lock.
#pragma once

#include <algorithm>
#include <atomic>
#include <compare>
#include <cstdint>
#include <memory>
#include <mutex>
#include <span>
#include <string_view>
#include <utility>
#include <vector>

#include "storage/base/row_block.h"
#include "storage/keyspace/cache/ghost_rows.h"

namespace syntropy {

struct RowCacheStats {
  uint64_t capacity = 0;  // bytes
  uint64_t bytes = 0;
  uint64_t rows = 0;
  uint64_t hits = 0;
  uint64_t misses = 0;
  uint64_t fills = 0;  // misses of rows that the engine had
  uint64_t evictions = 0;
  uint64_t ghosts = 0;
  uint64_t ghost_bytes = 0;  // a part of `bytes`
  uint64_t max_ghost_bytes = 0;
  uint64_t avoidable_reads = 0;  // that ghosts would have saved
  uint64_t ghost_hits = 0;       // these are neither hits nor misses
  uint64_t near_misses =
      0;  // of rows evicted a short while ago: see storage/engine/recent_evictions.h
};

class RowCache {
 public:
  static constexpr size_t kReadersBytes = size_t{64} << 20;
  /// Misses count as near until this share of the capacity has been evicted since.
  static constexpr size_t kNearShare = 16;

  /// `capacity_bytes` 0: holds nothing, every lookup misses. `seed`: as in GhostRows.
  explicit RowCache(size_t capacity_bytes, uint64_t seed = 0);
  ~RowCache();
  RowCache(const RowCache&) = delete;
  RowCache& operator=(const RowCache&) = delete;

  struct Lookup {
    RowRef row;               // empty on a miss
    bool absent = false;      // the engine has no such row either
    uint32_t generation = 0;  // hand it to fill() after a miss
  };
  /// With `write`, the row may be a ghost. Then no commit must be under way.
  Lookup lookup(uint64_t hash, std::string_view key, const BlindWrite* write = nullptr);
  /// For a write that will soon look the key up.
  bool has_ghost(uint64_t hash, std::string_view key);

  /// Asks the processor for the memory in which the rows lie, so that lookups soon after don't wait
  /// for one line after the other. Returns whether one of the rows seems to have room for a memo.
  bool prefetch(std::span<const uint64_t> hashes);
  /// The same for a commit of the key, which needs less.
  void prefetch_place(uint64_t hash) const;

  /// For the writer: the block that is held, if any. Counts as no use.
  RowRef peek(uint64_t hash, std::string_view key);
  /// For a reader that fills nothing in: the row that lookup() would find. Counts as no use or miss.
  RowRef peek_shown(uint64_t hash, std::string_view key);
  /// peek_shown() for a caller that only prefetches: the row may be that of another key with this hash.
  RowRef peek_shown(uint64_t hash);

  /// The store has no rows. No commit is under way.
  void begin_empty();
  /// Forgets all rows and ghosts, and which rows are absent. No commit is under way.
  void clear();

  /// See rule 4. False: the cache holds nothing, so erase() is not needed until end_replay(). The cache must not
  /// know which rows are absent.
  bool begin_replay();
  void end_replay();
  /// Drops the row or the ghost of the key.
  void erase(uint64_t hash, std::string_view key);

  /// Takes in what the engine gave for a miss; drops it when a commit came between.
  void fill(const RowRef& row, uint32_t generation);

  /// See rule 3. Only the cache knows what the numbers mean.
  using Generations = std::vector<uint32_t>;
  Generations generations() const;
  enum class Keep : uint8_t { kRow, kGhost };
  /// Takes in a row that was read from the engine after `before`, unless the cache holds the row.
  void offer(std::string_view key, std::string_view value, const Generations& before, Keep keep);

  /// Hides the row of the key from readers until one of the four functions below, which must follow.
  /// `base`, here and below: the row to be replaced, or none. It may be another copy than the one held.
  void begin_commit(uint64_t hash, std::string_view key, const RowRef& base);
  /// Shows `row` in place of the hidden one. Without a `base`, or with a ghost, it is fresh; see
  /// "Admission".
  void end_commit(const RowRef& row, const RowRef& base);
  /// The engine has changed the hidden block in place: shows it again.
  void end_change(const RowRef& row);
  /// The commit removed the row: drops the hidden one.
  void end_removal(uint64_t hash, std::string_view key);
  /// The commit failed: shows the old row again.
  void abort_commit(uint64_t hash, std::string_view key);

  /// A place on a way round the cache.
  struct Hand {
    uint64_t round = 0;
    size_t shard = 0;
    size_t set = 0;
    std::strong_ordering operator<=>(const Hand&) const = default;
  };
  /// Appends the shown rows of a few sets to `rows`, and moves the hand past these sets. Returns how many
  /// sets that were, at least 1. Counts as no use.
  size_t visit(Hand* hand, std::vector<RowRef>* rows);
  /// Evicts this block, and keeps no ghost of it. False: the block is not shown.
  bool drop(const RowRef& row);
  /// Frees the sets that the held rows don't need.
  void shrink();

  void set_capacity(size_t capacity_bytes);
  size_t capacity() const { return capacity_.load(std::memory_order_relaxed); }
  /// A row with a greater footprint is never held.
  size_t max_row_bytes() const { return capacity() / kShards / kRowsPerShard; }
  /// Whether rows take less than half of what written ones may, in the shard of that hash.
  bool is_half_empty(uint64_t hash) const;
  RowCacheStats stats() const;

 private:
  struct Shard;
  static constexpr size_t kShards = 64;
  static constexpr size_t kRowsPerShard = 8;  // of the longest
  static constexpr uint32_t kAdmissionsPerMiss = 8;

  Shard& shard_of(uint64_t hash) const;
  void drop_all(bool is_store_empty);
  bool may_fill(uint32_t generation, uint32_t of_stripe);

  std::unique_ptr<Shard[]> shards_;
  std::atomic<size_t> capacity_{0};  // of all shards, for those who hold no shard's lock
  std::atomic<uint32_t> replays_{0};  // odd during a replay; a part of each generation
  std::atomic<bool> may_hold_{true};  // false: nothing has come in since clear()
};

}  // namespace syntropy
