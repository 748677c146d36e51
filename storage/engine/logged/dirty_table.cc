#include "storage/engine/logged/dirty_table.h"

#include <algorithm>
#include <bit>
#include <cassert>
#include <new>
#include <utility>

#include "storage/base/coding.h"
#include "storage/base/compare_short.h"
#include "storage/base/prefetch.h"
#include "storage/engine/wal/patch_chain.h"
#include "storage/row/local_keys.h"

namespace syntropy {
namespace {

constexpr size_t kMinShardSlots = 4;
// A place is the number of a chunk, counted from 1, and an offset in units of the alignment.
constexpr size_t kEntryAlignment = alignof(DirtyEntry);
constexpr int kChunkOffsetBits = 14;
constexpr size_t kEntryChunkBytes = kEntryAlignment << kChunkOffsetBits;
constexpr size_t kMaxEntryChunks = (size_t{1} << (32 - kChunkOffsetBits)) - 1;
// What an entry takes on average in the slots, the places and the order.
constexpr size_t kIndexBytesPerEntry = 24 + sizeof(OrderedEntry);

size_t footprint_of(const RowRef& row) { return row ? row->footprint() : 0; }

size_t chained_bytes_of(const DirtyVersion& version) {
  return version.is_chain != 0 ? chain_base_bytes(version.row->value()) : 0;
}

// Whether a snapshot was taken at `from` or later, and before `to`.
bool has_snapshot_between(std::span<const uint64_t> snapshots, uint64_t from, uint64_t to) {
  const auto first = std::lower_bound(snapshots.begin(), snapshots.end(), from);
  return first != snapshots.end() && *first < to;
}

}  // namespace

DirtyTable::DirtyTable(size_t expected_entries, uint64_t segment) : segment_(segment) {
  places_.reserve(expected_entries);
  for (Shard& shard : shards_)
    shard.resize(std::bit_ceil(std::max(kMinShardSlots, expected_entries * 3 / 2 / kShards)));
}

DirtyTable::~DirtyTable() {
  for (const Shard& shard : shards_) destroy_entries(shard);
}

void DirtyTable::destroy_entries(const Shard& shard) {
  // The processor fetches the entry, and then its row, some slots ahead.
  constexpr size_t kAhead = 16;
  const std::vector<Slot>& slots = shard.slots;
  const auto place_at = [&](size_t i) { return i < slots.size() ? slots[i].place : 0; };
  for (size_t i = 0; i < slots.size(); ++i) {
    if (const uint32_t place = place_at(i + 2 * kAhead)) prefetch_line(entry_at(place));
    if (const uint32_t place = place_at(i + kAhead))
      prefetch_line(entry_at(place)->newest.row.get());
    if (slots[i].place != 0) entry_at(slots[i].place)->~DirtyEntry();
  }
}

size_t DirtyTable::slots() const {
  size_t count = 0;
  for (const Shard& shard : shards_) count += shard.slots.size();
  return count;
}

DirtyEntry* DirtyTable::entry_at(uint32_t place) const {
  const size_t offset = (place & ((1U << kChunkOffsetBits) - 1)) * kEntryAlignment;
  return reinterpret_cast<DirtyEntry*>(chunks_[(place >> kChunkOffsetBits) - 1].get() + offset);
}

// The slot of the key, or the free one where it belongs.
size_t DirtyTable::slot_of(const Shard& shard, uint64_t hash, std::string_view key) const {
  for (size_t i = shard.home_of(hash);; i = shard.after(i)) {
    const Slot& slot = shard.slots[i];
    if (slot.place == 0) return i;
    if (slot.hash == hash >> 32 && equal_short(entry_at(slot.place)->key(), key)) return i;
  }
}

DirtyEntry* DirtyTable::find(uint64_t hash, std::string_view key) const {
  const Shard& shard = shards_[shard_of(hash)];
  const uint32_t place = shard.slots[slot_of(shard, hash, key)].place;
  return place == 0 ? nullptr : entry_at(place);
}

void DirtyTable::prefetch_entry(uint64_t hash) const {
  const Shard& shard = shards_[shard_of(hash)];
  for (size_t i = shard.home_of(hash); shard.slots[i].place != 0; i = shard.after(i)) {
    if (shard.slots[i].hash != hash >> 32) continue;
    const DirtyEntry* const entry = entry_at(shard.slots[i].place);
    prefetch_line(entry);
    prefetch_line(entry + 2);  // most keys end there
    return;
  }
}

// An entry that is larger than a chunk gets one of its own.
uint32_t DirtyTable::allocate(size_t bytes) {
  if (chunks_.empty() || chunk_used_ + bytes > kEntryChunkBytes) {
    assert(chunks_.size() < kMaxEntryChunks);
    chunks_.push_back(std::make_unique_for_overwrite<char[]>(std::max(bytes, kEntryChunkBytes)));
    chunk_used_ = 0;
  }
  const size_t offset = std::exchange(chunk_used_, chunk_used_ + bytes);
  return static_cast<uint32_t>(chunks_.size() << kChunkOffsetBits | offset / kEntryAlignment);
}

DirtyEntry& DirtyTable::find_or_add(uint64_t hash, std::string_view key) {
  Shard& shard = shards_[shard_of(hash)];
  if (size_t{3} * shard.taken >= 2 * shard.slots.size()) shard.resize(2 * shard.slots.size());
  Slot& slot = shard.slots[slot_of(shard, hash, key)];
  if (slot.place != 0) return *entry_at(slot.place);
  ++shard.taken;
  const size_t entry_bytes =
      (sizeof(DirtyEntry) + key.size() + kEntryAlignment - 1) / kEntryAlignment * kEntryAlignment;
  slot = {static_cast<uint32_t>(hash >> 32), allocate(entry_bytes)};
  places_.push_back(slot.place);
  auto* const entry = new (entry_at(slot.place)) DirtyEntry;
  entry->key_bytes = static_cast<uint32_t>(key.size());
  entry->number = static_cast<uint32_t>(entries());
  assert(entry->number == entries());
  ByteWriter(reinterpret_cast<char*>(entry + 1)).write_bytes(key);
  orders_[key >= kLocalKeysBegin ? 1 : 0].add(entry);
  entries_.store(entries() + 1, std::memory_order_relaxed);
  count_bytes(entry_bytes + kIndexBytesPerEntry, 0);
  return *entry;
}

void DirtyTable::Shard::resize(size_t count) {
  assert(std::has_single_bit(count) && count > taken);
  const std::vector<Slot> old = std::exchange(slots, std::vector<Slot>(count));
  mask = static_cast<uint32_t>(count - 1);
  for (const Slot& slot : old) {
    if (slot.place == 0) continue;
    size_t i = slot.hash & mask;
    while (slots[i].place != 0) i = after(i);
    slots[i] = slot;
  }
}

void DirtyTable::set(DirtyEntry& entry, DirtyVersion version, std::span<const uint64_t> snapshots) {
  DirtyVersion& newest = entry.newest;
  const uint64_t sequence = version.sequence;
  assert(sequence >= newest.sequence && sequence != 0 && version.older == nullptr);
  if (version.is_chain != 0 || newest.is_chain != 0) {
    chained_bytes_.store(chained_bytes() + chained_bytes_of(version) - chained_bytes_of(newest),
                         std::memory_order_relaxed);
  }
  if (newest.sequence != 0 && has_snapshot_between(snapshots, newest.sequence, sequence)) {
    if (newest.older == nullptr) versioned_.push_back(&entry);
    auto kept = std::make_unique<DirtyVersion>(std::move(newest));
    newest = {.older = std::move(kept)};
    count_bytes(sizeof(DirtyVersion), 0);
  }
  count_bytes(footprint_of(version.row), footprint_of(newest.row));
  version.older = std::move(newest.older);
  newest = std::move(version);
  for (DirtyVersion* newer = &newest; newer->older != nullptr;) {
    if (has_snapshot_between(snapshots, newer->older->sequence, newer->sequence)) {
      newer = newer->older.get();
      continue;
    }
    const std::unique_ptr<DirtyVersion> unseen = std::move(newer->older);
    newer->older = std::move(unseen->older);
    count_bytes(0, sizeof(DirtyVersion) + footprint_of(unseen->row));
  }
}

void DirtyTable::drop_older_versions() {
  // The caller holds up readers and writers. So after a long snapshot, the versions go with several commits.
  constexpr size_t kMaxEntries = 1024;
  for (size_t count = 0; count < kMaxEntries && !versioned_.empty(); ++count) {
    std::unique_ptr<DirtyVersion> unseen = std::move(versioned_.back()->newest.older);
    versioned_.pop_back();
    for (; unseen != nullptr; unseen = std::move(unseen->older))
      count_bytes(0, sizeof(DirtyVersion) + footprint_of(unseen->row));
  }
}

DirtyRuns DirtyTable::runs(std::string_view lower, std::string_view upper) {
  DirtyRuns found;
  if (lower < kLocalKeysBegin) found = orders_[0].runs();
  if (upper.empty() || upper > kLocalKeysBegin) {
    const DirtyRuns local = orders_[1].runs();
    found.insert(found.end(), local.begin(), local.end());
  }
  return found;
}

}  // namespace syntropy
