// DirtyTable: the keys that one segment of the log has changed, with their newest values. A key
// stands in it once, however often it is written.
//
// It is a hash table over entries that never move, and that stay until the table goes. Its slots are
// in shards that grow one by one: doubling millions of slots at once would stop writers for 50 ms.
//
// Thread safety: runs() from any thread. DirtySet (dirty_set.h) says who may call the rest.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <memory>
#include <span>
#include <string_view>
#include <vector>

#include "storage/base/prefetch.h"
#include "storage/engine/logged/dirty_entry.h"
#include "storage/engine/logged/dirty_order.h"

namespace syntropy {

class DirtyTable {
 public:
  static constexpr uint64_t kNoSegment = UINT64_MAX;

  /// Has room for so many entries before it has to grow. `segment`: the offset at which its segment begins.
  explicit DirtyTable(size_t expected_entries = 0, uint64_t segment = kNoSegment);
  ~DirtyTable();
  DirtyTable(const DirtyTable&) = delete;
  DirtyTable& operator=(const DirtyTable&) = delete;

  uint64_t segment() const { return segment_; }
  /// Before the table is shared.
  void set_segment(uint64_t segment) { segment_ = segment; }
  size_t entries() const { return entries_.load(std::memory_order_relaxed); }
  /// Of all shards, taken or free.
  size_t slots() const;
  /// The memory that the entries, their values and the order take. Any thread.
  size_t bytes() const { return bytes_.load(std::memory_order_relaxed); }

  /// Of the bases of its patch chains. Its write-back reads these, and writes about as much. Any thread.
  size_t chained_bytes() const { return chained_bytes_.load(std::memory_order_relaxed); }
  /// The memory that it would take without chains. Any thread.
  size_t whole_bytes() const { return bytes() + chained_bytes(); }

  // `hash` is XXH3-64 of the key, as in RowBlock.
  /// Null if the key has no entry.
  DirtyEntry* find(uint64_t hash, std::string_view key) const;
  /// `number` is below entries().
  DirtyEntry& entry(uint32_t number) const { return *entry_at(places_[number]); }
  /// A new entry has no version yet.
  DirtyEntry& find_or_add(uint64_t hash, std::string_view key);
  // Ask the processor for the memory that a lookup reads: the slot, and some time later the entry.
  void prefetch_slot(uint64_t hash) const {
    const Shard& shard = shards_[shard_of(hash)];
    prefetch_line(&shard.slots[shard.home_of(hash)]);
  }
  void prefetch_entry(uint64_t hash) const;

  /// Gives the entry a new version, which has no older one yet. Of the entry's older versions, those stay
  /// that one of the `snapshots` sees. These are sequence numbers below the new one, ascending.
  void set(DirtyEntry& entry, DirtyVersion version, std::span<const uint64_t> snapshots);
  /// Frees the older versions of some entries. No snapshot is open. Without this, a value that changes in place would keep the
  /// version that a short snapshot has seen.
  void drop_older_versions();

  /// In no particular order.
  template <class Visit>
  void for_each(const Visit& visit) const {
    for (const Shard& shard : shards_) {
      for (const Slot& slot : shard.slots) {
        if (slot.place != 0) visit(*entry_at(slot.place));
      }
    }
  }
  /// Runs that have all entries with lower <= key < upper, and maybe others. Empty `upper`: no bound.
  DirtyRuns runs(std::string_view lower, std::string_view upper);

 private:
  struct Slot {
    uint32_t hash = 0;   // the upper half
    uint32_t place = 0;  // the entry's chunk and its offset there; 0: the slot is free
  };

  struct Shard {
    size_t home_of(uint64_t hash) const { return (hash >> 32) & mask; }
    size_t after(size_t slot) const { return (slot + 1) & mask; }
    /// `count` is a power of two, above `taken`.
    void resize(size_t count);

    std::vector<Slot> slots;  // open addressing
    uint32_t mask = 0;        // their number, less 1
    uint32_t taken = 0;
  };
  static constexpr size_t kShards = 32;

  static size_t shard_of(uint64_t hash) { return hash % kShards; }
  size_t slot_of(const Shard& shard, uint64_t hash, std::string_view key) const;
  void destroy_entries(const Shard& shard);
  DirtyEntry* entry_at(uint32_t place) const;
  uint32_t allocate(size_t bytes);
  void count_bytes(size_t added, size_t freed) {
    bytes_.store(bytes() + added - freed, std::memory_order_relaxed);
  }

  uint64_t segment_;
  std::array<Shard, kShards> shards_;
  std::vector<uint32_t> places_;  // of the entries, by their numbers
  // The entries that have got an older version. Some have lost it again.
  std::vector<DirtyEntry*> versioned_;
  std::vector<std::unique_ptr<char[]>> chunks_;
  size_t chunk_used_ = 0;  // bytes of the last chunk
  // Rows and local records apart: the timers that walk local records needn't sort the rows.
  std::array<DirtyOrder, 2> orders_;
  std::atomic<size_t> entries_{0};
  std::atomic<size_t> bytes_{0};
  std::atomic<size_t> chained_bytes_{0};
};

}  // namespace syntropy
