// KeyUses: when keys were last used, and how often. It is in memory only, so a read writes nothing.
//
// A key has a word in one of many sets of eight, chosen by the hash of its row key. A full set forgets
// its coldest key. A key without a word counts as last used when it was written, and as new.
//
//   word := tag:24 given:1 time:31 frequency:8          time: eighths of a second, modulo 2^31
//
// The tag includes the bits that choose among segments, so the table can double without the keys.
//
// Thread safety: any thread, and only grow() and shrink() take a lock. Of two uses at the same moment,
// one may be lost.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <mutex>
#include <vector>

#include "storage/base/prefetch.h"

namespace syntropy {

class KeyUses {
 public:
  static constexpr uint8_t kNewFrequency = 5;
  static constexpr uint64_t kTimeStepMs = 125;

  /// Frequencies are Redis' logarithmic counters.
  struct Options {
    bool counts = false;         // false: uses don't raise them
    uint32_t log_factor = 10;    // 0: each use adds one
    uint32_t decay_minutes = 1;  // without a use, to lose one; 0: never
  };
  void configure(const Options& options);

  /// Makes room for so many keys, within `most_bytes` and within 256 KiB..256 MiB. Nothing is recorded
  /// before the first call.
  void grow(uint64_t keys, uint64_t most_bytes);
  /// Halves the table while it has room for eight times so many keys. The coldest words make way, which
  /// are mostly those of dead keys. `now_ms` is Unix time.
  void shrink(uint64_t keys, uint64_t now_ms);
  uint64_t bytes() const { return sets_ * sizeof(Set); }

  // `hash` is that of the key's first row key. Times are Unix time.

  void prefetch(uint64_t hash) const { prefetch_line(set_of(hash)); }
  void touch(uint64_t hash, uint64_t now_ms);
  /// touch() for a use at another site, which is not listed.
  void touch_unlisted(uint64_t hash, uint64_t now_ms) { record(hash, now_ms); }
  void forget(uint64_t hash);

  /// While it is on, touch() lists each key whose word it changes, for sites that evict.
  void set_listing(bool lists) { lists_.store(lists, std::memory_order_relaxed); }
  /// The hashes that were listed since the last call, up to kMaxListed. One thread at a time.
  std::vector<uint64_t> take_listed();
  static constexpr size_t kMaxListed = 4096;

  /// False: a write needs neither touch() nor forget(), because its row tells all.
  bool follows_writes() const { return follows_writes_.load(std::memory_order_relaxed); }

  struct Use {
    uint64_t idle_ms = 0;  // up to kTimeStepMs too long
    uint8_t frequency = kNewFrequency;
    bool is_recorded = false;  // false: it is all told by the last write
  };
  /// For RESTORE: holds until the next use, whenever the key was written. Idle times stop at two years.
  void give(uint64_t hash, uint64_t now_ms, const Use& use);
  Use of(uint64_t hash, uint64_t written_ms, uint64_t now_ms) const;

 private:
  static constexpr uint64_t kSegmentSets = 4096;
  static constexpr uint64_t kKeysPerSet = 3;  // then few sets overflow
  using Word = std::atomic<uint64_t>;
  struct alignas(64) Set : std::array<Word, 8> {};
  static constexpr size_t kMaxPageBytes = size_t{64} << 10;  // of any platform
  struct alignas(kMaxPageBytes) Segment : std::array<Set, kSegmentSets> {};

  Set& set_at(uint64_t index) const {
    return (*segments_[index / kSegmentSets])[index % kSegmentSets];
  }
  Set* set_of(uint64_t hash) const {
    const uint64_t sets = sets_.load(std::memory_order_acquire);
    return sets == 0 ? nullptr : &set_at(hash & (sets - 1));
  }
  Word* find(uint64_t hash) const;
  /// False: the key's word was up to date.
  bool record(uint64_t hash, uint64_t now_ms);
  void insert(Set* set, uint64_t word, uint64_t now_ms);
  void keep_if_warmer(Set& set, uint64_t word, uint64_t now_ms);
  Word& coldest_in(Set& set, uint64_t now_ms) const;
  uint64_t coldness(uint64_t word, uint64_t now_ms) const;
  uint8_t decayed(uint8_t frequency, uint64_t idle_ms) const;
  uint8_t raised(uint8_t frequency) const;

  std::atomic<uint64_t> sets_{0};  // 0 or a power of two
  std::atomic<bool> counts_{false};
  std::atomic<bool> follows_writes_{false};
  std::atomic<uint32_t> log_factor_{Options().log_factor};
  std::atomic<uint32_t> decay_minutes_{Options().decay_minutes};
  std::atomic<bool> lists_{false};
  std::mutex resize_mutex_;
  alignas(64) std::atomic<uint64_t> listed_count_{0};  // it goes on beyond kMaxListed
  std::array<Word, kMaxListed> listed_{};
  // A reader may still look into a segment that the table has left, so none is ever freed.
  std::array<std::unique_ptr<Segment>, 1024> segments_;
};

}  // namespace syntropy
