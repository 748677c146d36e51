#include "storage/keyspace/cache/row_cache.h"

#include <xxhash.h>

#include <algorithm>
#include <array>
#include <cassert>

#include "storage/base/compare_short.h"
#include "storage/engine/recent_evictions.h"
#include "storage/keyspace/cache/cache_sets.h"
#include "storage/keyspace/cache/uncached_keys.h"
#include "storage/keyspace/memo/row_memo.h"

namespace syntropy {
namespace {

using Cached = RowBlock::Cached;
using Set = CacheSets::Set;
using Way = CacheWay;

constexpr size_t kWays = CacheSets::kWays;
constexpr uint32_t kMostAdmissions = 1 << 16;
constexpr size_t kUncachedShare = 8;  // of the capacity: so much may UncachedKeys take

size_t max_ghost_bytes(size_t capacity) { return capacity / 3 * 2; }

// Commits of the keys that fall on one stripe of a shard.
struct Stripe {
  uint32_t generation = 0;
  uint32_t committing = 0;  // rows between begin_commit and its end
  uint32_t evictions = 0;

  uint32_t generation_of_passes() const { return generation + evictions; }
};
constexpr size_t kStripes = 64;

size_t stripe_number(uint64_t hash) { return (hash >> 6) % kStripes; }

}  // namespace

struct alignas(64) RowCache::Shard {
  mutable std::mutex mutex;
  CacheSets sets;
  UncachedKeys uncached;
  GhostRows ghosts;  // `uncached` has their hashes
  size_t hand = 0;  // a way of the shard
  size_t capacity = 0;
  size_t bytes = 0;
  size_t rows = 0;
  std::array<Stripe, kStripes> stripes;
  uint32_t admissions = 0;  // fresh rows that misses have paid for
  uint64_t hits = 0;
  uint64_t misses = 0;
  uint64_t fills = 0;
  uint64_t evictions = 0;
  uint64_t ghost_hits = 0;
  RecentEvictions evicted;

  Stripe& stripe_of(uint64_t hash) { return stripes[stripe_number(hash)]; }

  Way* find(uint64_t hash, std::string_view key, const RowRef& copy = RowRef()) {
    if (Way* const way = copy ? find_block(hash, copy) : nullptr) return way;
    for (Way& way : sets.set_of(hash).ways) {
      if (way.may_hold(hash) && equal_short(way.block()->key(), key)) return &way;
    }
    return nullptr;
  }

  // Takes the lock. Asks for the block of the first way that may hold the row, if any. Returns whether
  // that block has room for a memo.
  bool prefetch_row(uint64_t hash) {
    const std::lock_guard lock(mutex);
    for (const Way& way : sets.set_of(hash).ways) {
      if (!way.may_hold(hash)) continue;
      way.prefetch();
      return way.has_memo();
    }
    return false;
  }

  // Looks into no block, whose memory may be far away.
  Way* find_block(uint64_t hash, const RowRef& row) {
    for (Way& way : sets.set_of(hash).ways) {
      if (way.holds(row)) return &way;
    }
    return nullptr;
  }

  bool has_room_for_fresh(const RowRef& row) const {
    return bytes + ghosts.bytes() + row->footprint() + kReadersBytes / kShards <= capacity;
  }

  size_t all_bytes() const { return bytes + sets.added_bytes() + uncached.bytes() + ghosts.bytes(); }
  bool is_overfull() const { return rows != 0 && all_bytes() > capacity; }

  bool fits(const RowRef& row) const { return row->footprint() <= capacity / kRowsPerShard; }

  void insert(const RowRef& row) {
    if (fits(row)) sets.grow_for(rows);
    Way* way = fits(row) ? room_in(sets.set_of(row->hash())) : nullptr;
    if (way == nullptr) return pass_over(row);
    *way = Way(row->hash(), row);
    bytes += row->footprint();
    ++rows;
    evict();
  }

  void leave_out(const RowRef& row) {
    uncached.add(row->hash(), capacity / kUncachedShare);
    // The first ghost takes much memory. A cache with room leaves out only few rows.
    if (ghosts.size() != 0 || !has_room_for_fresh(row))
      ghosts.add(row->hash(), row->key(), row->value());
  }

  // For a row that was not held. Its ghost may need the memory of one that is.
  void pass_over(const RowRef& row) {
    leave_out(row);
    evict();
  }

  void erase_ghost(uint64_t hash, std::string_view key) {
    if (ghosts.size() != 0 && uncached.may_contain(hash)) ghosts.erase(hash, key);
  }

  RowRef remove(Way& way) {
    RowRef row = way.take();
    bytes -= row->footprint();
    --rows;
    return row;
  }

  /// In the way of the row that it replaces, which it returns.
  RowRef replace(Way& way, const RowRef& row) {
    RowRef replaced = way.take();
    way = Way(row->hash(), row);
    bytes += row->footprint() - replaced->footprint();
    evict();
    return replaced;
  }

  // An empty way, made by evicting if need be. Null when commits are about to replace all of them.
  Way* room_in(Set& set) {
    for (Way& way : set.ways) {
      if (way.empty()) return &way;
    }
    for (const bool used : {false, true}) {
      for (Way& way : set.ways) {
        if (way.used() == used && try_evict(way)) return &way;
      }
    }
    return nullptr;
  }

  // Hidden rows stay, so that a commit finds what it hid. Bounded by two rounds.
  void evict() {
    const size_t ways = sets.size() * kWays;
    for (size_t patience = 2 * ways; is_overfull() && patience > 0; --patience) {
      hand = (hand + 1) % ways;
      Way& way = sets[hand / kWays].ways[hand % kWays];
      if (way.empty()) continue;
      if (way.used()) {
        way.set_used(false);
        continue;
      }
      try_evict(way);
    }
  }

  bool try_evict(Way& way) {
    if (!way.block()->leave_shown(Cached::kNo)) return false;
    const RowRef row = remove(way);
    leave_out(row);
    evicted.note_eviction(row->hash(), row->footprint());
    ++evictions;
    ++stripe_of(row->hash()).evictions;
    return true;
  }

  // Ends what begin_commit() has begun for the key. Returns the way of the hidden row, if any.
  Way* end_hiding(uint64_t hash, std::string_view key, const RowRef& base = RowRef()) {
    Way* const way = find(hash, key, base);
    ++stripe_of(hash).generation;
    if (way == nullptr || way->block()->cached() != Cached::kHidden) --stripe_of(hash).committing;
    return way;
  }
};

RowCache::RowCache(size_t capacity_bytes, uint64_t seed)
    : shards_(std::make_unique<Shard[]>(kShards)) {
  for (size_t i = 0; i < kShards; ++i) shards_[i].ghosts = GhostRows(seed);
  set_capacity(capacity_bytes);
}

RowCache::~RowCache() = default;

RowCache::Shard& RowCache::shard_of(uint64_t hash) const { return shards_[hash % kShards]; }

RowCache::Lookup RowCache::lookup(uint64_t hash, std::string_view key, const BlindWrite* write) {
  Shard& shard = shard_of(hash);
  std::lock_guard lock(shard.mutex);
  Way* way = shard.find(hash, key);
  const Stripe& stripe = shard.stripe_of(hash);
  if (way == nullptr && stripe.committing == 0 && !shard.uncached.may_contain(hash)) {
    ++shard.hits;
    return {RowRef(), true, stripe.generation};
  }
  if (way == nullptr && write != nullptr) {
    if (RowRef ghost = shard.ghosts.find(hash, key, *write)) {
      ++shard.ghost_hits;
      return {std::move(ghost), false, stripe.generation};
    }
    shard.ghosts.note_miss(hash);
  }
  if (way == nullptr) {
    ++shard.misses;
    shard.evicted.note_miss(hash);
    return {RowRef(), false, stripe.generation + replays_.load()};
  }
  RowRef row = way->block()->share_if_shown();
  if (!row) {
    ++shard.misses;
    // A change in place moves no generation on, so this reader gets one that is over.
    return {RowRef(), false, stripe.generation + replays_.load() - 1};
  }
  ++shard.hits;
  way->set_used(true);
  return {std::move(row), false, stripe.generation};
}

bool RowCache::has_ghost(uint64_t hash, std::string_view key) {
  Shard& shard = shard_of(hash);
  const std::lock_guard lock(shard.mutex);
  if (shard.ghosts.contains(hash, key)) return true;
  if (shard.find(hash, key) == nullptr) shard.ghosts.note_miss(hash);
  return false;
}

RowRef RowCache::peek(uint64_t hash, std::string_view key) {
  Shard& shard = shard_of(hash);
  std::lock_guard lock(shard.mutex);
  const Way* const way = shard.find(hash, key);
  return way != nullptr ? RowRef(way->block()) : RowRef();
}

RowRef RowCache::peek_shown(uint64_t hash, std::string_view key) {
  Shard& shard = shard_of(hash);
  const std::lock_guard lock(shard.mutex);
  const Way* const way = shard.find(hash, key);
  return way != nullptr ? way->block()->share_if_shown() : RowRef();
}

RowRef RowCache::peek_shown(uint64_t hash) {
  Shard& shard = shard_of(hash);
  const std::lock_guard lock(shard.mutex);
  for (const Way& way : shard.sets.set_of(hash).ways) {
    if (way.may_hold(hash) && way.block()->hash() == hash) return way.block()->share_if_shown();
  }
  return {};
}

void RowCache::begin_empty() { drop_all(/*is_store_empty=*/true); }

void RowCache::clear() {
  may_hold_ = false;
  drop_all(/*is_store_empty=*/false);
}

// Either the replay sees that a reader has come, or that reader sees the replay.
bool RowCache::begin_replay() {
  [[maybe_unused]] const uint32_t before = replays_++;
  assert(before % 2 == 0);
  return may_hold_;
}

void RowCache::end_replay() { ++replays_; }

// With the lock of the row's shard.
bool RowCache::may_fill(uint32_t generation, uint32_t of_stripe) {
  if (!may_hold_) may_hold_ = true;
  const uint32_t replays = replays_;
  return replays % 2 == 0 && generation == of_stripe + replays;
}

void RowCache::erase(uint64_t hash, std::string_view key) {
  Shard& shard = shard_of(hash);
  RowRef erased;  // freed after the lock
  const std::lock_guard lock(shard.mutex);
  if (Way* const way = shard.rows != 0 ? shard.find(hash, key) : nullptr) erased = shard.remove(*way);
  shard.erase_ghost(hash, key);
}

void RowCache::drop_all(bool is_store_empty) {
  for (size_t i = 0; i < kShards; ++i) {
    Shard& shard = shards_[i];
    std::lock_guard lock(shard.mutex);
    for (size_t set = 0; set < shard.sets.size(); ++set) {
      for (Way& way : shard.sets[set].ways) {
        if (!way.empty()) (void)shard.remove(way);
      }
    }
    shard.uncached = {};
    if (is_store_empty) shard.uncached.clear();
    shard.ghosts.clear();
    for (Stripe& stripe : shard.stripes) ++stripe.generation;
  }
}

bool RowCache::prefetch(std::span<const uint64_t> hashes) {
  for (const uint64_t hash : hashes) shard_of(hash).sets.prefetch(hash);
  bool has_memo = false;
  for (const uint64_t hash : hashes) has_memo |= shard_of(hash).prefetch_row(hash);
  return has_memo;
}

void RowCache::prefetch_place(uint64_t hash) const { shard_of(hash).sets.prefetch(hash); }

void RowCache::fill(const RowRef& row, uint32_t generation) {
  Shard& shard = shard_of(row->hash());
  std::lock_guard lock(shard.mutex);
  shard.admissions = std::min(shard.admissions + kAdmissionsPerMiss, kMostAdmissions);
  shard.ghosts.note_read(*row.get());
  ++shard.fills;
  const Stripe& stripe = shard.stripe_of(row->hash());
  if (!may_fill(generation, stripe.generation) || stripe.committing != 0) return;
  // Another reader may have been faster, with the same row.
  if (shard.find(row->hash(), row->key()) != nullptr) return;
  shard.erase_ghost(row->hash(), row->key());
  shard.insert(row);
}

RowCache::Generations RowCache::generations() const {
  Generations all;
  all.reserve(kShards * kStripes);
  for (size_t i = 0; i < kShards; ++i) {
    const std::lock_guard lock(shards_[i].mutex);
    for (const Stripe& stripe : shards_[i].stripes) all.push_back(stripe.generation_of_passes() + replays_.load());
  }
  return all;
}

void RowCache::offer(std::string_view key, std::string_view value, const Generations& before,
                     Keep keep) {
  const uint64_t hash = XXH3_64bits(key.data(), key.size());
  const RowRef row = keep == Keep::kRow ? make_block(hash, key, value) : RowRef();
  Shard& shard = shard_of(hash);
  const std::lock_guard lock(shard.mutex);
  const Stripe& stripe = shard.stripe_of(hash);
  const uint32_t generation = before[hash % kShards * kStripes + stripe_number(hash)];
  if (stripe.committing != 0 || !may_fill(generation, stripe.generation_of_passes())) return;
  if (shard.find(hash, key) != nullptr) return;
  shard.erase_ghost(hash, key);
  if (row) return shard.insert(row);
  shard.ghosts.add(hash, key, value);
  shard.evict();
}

void RowCache::begin_commit(uint64_t hash, std::string_view key, const RowRef& base) {
  if (base && base->leave_shown(Cached::kHidden)) return;
  Shard& shard = shard_of(hash);
  std::lock_guard lock(shard.mutex);
  ++shard.stripe_of(hash).generation;
  ++shard.stripe_of(hash).committing;
  if (Way* way = shard.find(hash, key, base)) way->block()->set_cached(Cached::kHiddenByKey);
  shard.erase_ghost(hash, key);
}

void RowCache::end_commit(const RowRef& row, const RowRef& base) {
  Shard& shard = shard_of(row->hash());
  RowRef replaced;  // freed after the lock
  std::lock_guard lock(shard.mutex);
  Way* const way = shard.end_hiding(row->hash(), row->key(), base);
  if (way != nullptr && shard.fits(row)) {
    replaced = shard.replace(*way, row);
    return;
  }
  if (way != nullptr) {
    replaced = shard.remove(*way);
  } else if ((!base || base->is_ghost()) && !shard.has_room_for_fresh(row)) {
    if (shard.admissions == 0) return shard.pass_over(row);
    --shard.admissions;
  }
  shard.insert(row);
}

void RowCache::end_change(const RowRef& row) {
  assert(row->cached() == Cached::kHidden);
  row->set_cached(Cached::kShown);
}

void RowCache::end_removal(uint64_t hash, std::string_view key) {
  Shard& shard = shard_of(hash);
  RowRef removed;  // freed after the lock
  std::lock_guard lock(shard.mutex);
  if (Way* way = shard.end_hiding(hash, key)) removed = shard.remove(*way);
}

void RowCache::abort_commit(uint64_t hash, std::string_view key) {
  Shard& shard = shard_of(hash);
  std::lock_guard lock(shard.mutex);
  if (Way* way = shard.end_hiding(hash, key)) way->block()->set_cached(Cached::kShown);
}

size_t RowCache::visit(Hand* hand, std::vector<RowRef>* rows) {
  constexpr size_t kSetsPerVisit = 16;  // the shard's readers wait for some microseconds
  Shard& shard = shards_[hand->shard];
  const std::lock_guard lock(shard.mutex);
  const size_t first = std::min(hand->set, shard.sets.size() - 1);  // the shard may have shrunk
  const size_t end = std::min(first + kSetsPerVisit, shard.sets.size());
  const auto for_each_way = [&](const auto& take) {
    for (size_t set = first; set < end; ++set) {
      for (const Way& way : shard.sets[set].ways) {
        if (!way.empty()) take(way);
      }
    }
  };
  for_each_way([](const Way& way) { prefetch_line(way.block()); });
  for_each_way([rows](const Way& way) {
    if (RowRef row = way.block()->share_if_shown()) rows->push_back(std::move(row));
  });
  if (end < shard.sets.size()) {
    hand->set = end;
  } else {
    const size_t next = hand->shard + 1;
    *hand = {hand->round + next / kShards, next % kShards, 0};
  }
  return end - first;
}

bool RowCache::drop(const RowRef& row) {
  Shard& shard = shard_of(row->hash());
  const std::lock_guard lock(shard.mutex);
  Way* const way = shard.find_block(row->hash(), row);
  if (way == nullptr || !row->leave_shown(Cached::kNo)) return false;
  (void)shard.remove(*way);
  // The engine still has the row, and rule 3 holds as after any eviction.
  shard.uncached.add(row->hash(), shard.capacity / kUncachedShare);
  ++shard.stripe_of(row->hash()).evictions;
  return true;
}

void RowCache::shrink() {
  for (size_t i = 0; i < kShards; ++i) {
    const std::lock_guard lock(shards_[i].mutex);
    shards_[i].sets.shrink_for(shards_[i].rows);
  }
}

void RowCache::set_capacity(size_t capacity_bytes) {
  capacity_.store(capacity_bytes / kShards * kShards, std::memory_order_relaxed);
  for (size_t i = 0; i < kShards; ++i) {
    std::lock_guard lock(shards_[i].mutex);
    shards_[i].capacity = capacity_bytes / kShards;
    shards_[i].evicted.set_window(capacity_bytes / kShards / kNearShare);
    shards_[i].ghosts.set_max_bytes(max_ghost_bytes(capacity_bytes / kShards));
    shards_[i].evict();
  }
}

bool RowCache::is_half_empty(uint64_t hash) const {
  Shard& shard = shard_of(hash);
  const std::lock_guard lock(shard.mutex);
  return 2 * shard.all_bytes() + kReadersBytes / kShards < shard.capacity;
}

RowCacheStats RowCache::stats() const {
  RowCacheStats sum;
  for (size_t i = 0; i < kShards; ++i) {
    const Shard& shard = shards_[i];
    std::lock_guard lock(shard.mutex);
    sum.capacity += shard.capacity;
    sum.bytes += shard.all_bytes() + CacheSets::kMinSets * sizeof(Set);
    sum.rows += shard.rows;
    sum.hits += shard.hits;
    sum.misses += shard.misses;
    sum.fills += shard.fills;
    sum.evictions += shard.evictions;
    sum.ghosts += shard.ghosts.size();
    sum.ghost_bytes += shard.ghosts.bytes();
    sum.max_ghost_bytes += max_ghost_bytes(shard.capacity);
    sum.avoidable_reads += shard.ghosts.avoidable_reads();
    sum.ghost_hits += shard.ghost_hits;
    sum.near_misses += shard.evicted.near_misses();
  }
  return sum;
}

}  // namespace syntropy
