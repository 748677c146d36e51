#include "storage/keyspace/cache/key_uses.h"

#include <sys/mman.h>

#include <algorithm>

#include "storage/base/random.h"

namespace syntropy {
namespace {

constexpr int kUseTagShift = 40;
constexpr uint64_t kUseGiven = uint64_t{1} << 39;
constexpr uint64_t kUseTimes = uint64_t{1} << 31;

// Never 0, which is the tag of a free word.
uint64_t use_tag(uint64_t hash) { return (hash >> 12 & 0xFFFFFF) | 0x800000; }

uint64_t use_word(uint64_t hash, uint64_t at_ms, uint8_t frequency) {
  return use_tag(hash) << kUseTagShift | at_ms / KeyUses::kTimeStepMs % kUseTimes << 8 | frequency;
}

// 0 if the clock has gone back since.
uint64_t idle_ms_of(uint64_t word, uint64_t now_ms) {
  constexpr uint64_t kStep = KeyUses::kTimeStepMs;
  const uint64_t steps = (now_ms / kStep - (word >> 8)) % kUseTimes;
  return steps >= kUseTimes / 2 ? 0 : steps * kStep + now_ms % kStep;
}

}  // namespace

void KeyUses::configure(const Options& options) {
  counts_ = options.counts;
  if (options.counts) follows_writes_ = true;
  log_factor_ = options.log_factor;
  decay_minutes_ = options.decay_minutes;
}

void KeyUses::grow(uint64_t keys, uint64_t most_bytes) {
  const std::lock_guard lock(resize_mutex_);
  if (sets_ == 0) {
    segments_[0] = std::make_unique<Segment>();
    sets_ = kSegmentSets;
  }
  while (sets_ * kKeysPerSet < keys && 2 * bytes() <= most_bytes &&
         sets_ < segments_.size() * kSegmentSets) {
    const uint64_t sets = sets_;
    const uint64_t segments = sets / kSegmentSets;
    for (uint64_t i = segments; i < 2 * segments; ++i) {
      if (!segments_[i]) segments_[i] = std::make_unique<Segment>();
    }
    const auto for_each_moving = [&](const auto& visit) {
      for (uint64_t index = 0; index < sets; ++index) {
        for (size_t way = 0; way < set_at(index).size(); ++way) {
          Word& word = set_at(index)[way];
          if ((word >> kUseTagShift & segments) != 0) visit(word, set_at(index + sets)[way]);
        }
      }
    };
    for_each_moving([](Word& from, Word& to) { to.store(from, std::memory_order_relaxed); });
    sets_ = 2 * sets;
    for_each_moving([](Word& from, Word&) { from.store(0, std::memory_order_relaxed); });
  }
}

void KeyUses::shrink(uint64_t keys, uint64_t now_ms) {
  constexpr uint64_t kSpareFactor = 8;
  const std::lock_guard lock(resize_mutex_);
  while (sets_ > kSegmentSets && sets_ * kKeysPerSet >= kSpareFactor * keys) {
    const uint64_t half = sets_ / 2;
    sets_ = half;
    for (uint64_t index = 0; index < half; ++index) {
      for (Word& place : set_at(half + index)) {
        if (place != 0) keep_if_warmer(set_at(index), place.exchange(0), now_ms);
      }
    }
    // The system takes the pages back. They read as zeros from then on, which are free words.
    for (uint64_t i = half / kSegmentSets; i < 2 * half / kSegmentSets; ++i)
      (void)::madvise(segments_[i].get(), sizeof(Segment), MADV_DONTNEED);
  }
}

KeyUses::Word* KeyUses::find(uint64_t hash) const {
  Set* const set = set_of(hash);
  if (set == nullptr) return nullptr;
  for (Word& word : *set) {
    if (word >> kUseTagShift == use_tag(hash)) return &word;
  }
  return nullptr;
}

void KeyUses::insert(Set* set, uint64_t word, uint64_t now_ms) {
  if (set == nullptr) return;
  coldest_in(*set, now_ms).store(word, std::memory_order_relaxed);
}

void KeyUses::keep_if_warmer(Set& set, uint64_t word, uint64_t now_ms) {
  Word& place = coldest_in(set, now_ms);
  if (coldness(word, now_ms) < coldness(place, now_ms))
    place.store(word, std::memory_order_relaxed);
}

KeyUses::Word& KeyUses::coldest_in(Set& set, uint64_t now_ms) const {
  Word* coldest = set.data();
  uint64_t most_cold = 0;
  for (Word& place : set) {
    const uint64_t cold = coldness(place, now_ms);
    if (cold == UINT64_MAX) return place;
    if (cold > most_cold) coldest = &place;
    most_cold = std::max(most_cold, cold);
  }
  return *coldest;
}

// A free word is the coldest of all.
uint64_t KeyUses::coldness(uint64_t word, uint64_t now_ms) const {
  if (word == 0) return UINT64_MAX;
  const uint64_t idle_ms = idle_ms_of(word, now_ms);
  if (!counts_) return idle_ms;
  return (uint64_t{UINT8_MAX} - decayed(static_cast<uint8_t>(word), idle_ms)) << 56 | idle_ms;
}

uint8_t KeyUses::decayed(uint8_t frequency, uint64_t idle_ms) const {
  const uint64_t minutes = decay_minutes_;
  const uint64_t lost = minutes == 0 ? 0 : idle_ms / 60'000 / minutes;
  return lost >= frequency ? 0 : static_cast<uint8_t>(frequency - lost);
}

uint8_t KeyUses::raised(uint8_t frequency) const {
  thread_local SeededRandom dice(0);
  const uint64_t above_new = frequency - std::min(frequency, kNewFrequency);
  const bool rises = frequency != UINT8_MAX && dice.one_in(above_new * log_factor_ + 1);
  return static_cast<uint8_t>(frequency + rises);
}

void KeyUses::touch(uint64_t hash, uint64_t now_ms) {
  if (!record(hash, now_ms) || !lists_.load(std::memory_order_relaxed)) return;
  if (listed_count_.load(std::memory_order_relaxed) >= kMaxListed) return;
  const uint64_t place = listed_count_.fetch_add(1, std::memory_order_relaxed);
  if (place < kMaxListed) listed_[place].store(hash, std::memory_order_relaxed);
}

std::vector<uint64_t> KeyUses::take_listed() {
  const size_t count = std::min<uint64_t>(listed_count_, kMaxListed);
  std::vector<uint64_t> hashes(listed_.begin(), listed_.begin() + count);
  listed_count_ = 0;
  return hashes;
}

bool KeyUses::record(uint64_t hash, uint64_t now_ms) {
  Word* const place = find(hash);
  if (place == nullptr) {
    insert(set_of(hash), use_word(hash, now_ms, counts_ ? raised(kNewFrequency) : kNewFrequency),
           now_ms);
    return true;
  }
  const uint64_t old = *place;
  auto frequency = static_cast<uint8_t>(old);
  if (counts_) frequency = raised(decayed(frequency, idle_ms_of(old, now_ms)));
  // Threads that read a hot key share its cache line as long as none of them writes.
  const uint64_t word = use_word(hash, now_ms, frequency);
  if (word != old) place->store(word, std::memory_order_relaxed);
  return word != old;
}

void KeyUses::forget(uint64_t hash) {
  if (Word* const place = find(hash)) place->store(0, std::memory_order_relaxed);
}

void KeyUses::give(uint64_t hash, uint64_t now_ms, const Use& use) {
  follows_writes_ = true;
  const uint64_t idle_ms = std::min({use.idle_ms, now_ms, kUseTimes / 4 * kTimeStepMs});
  forget(hash);
  insert(set_of(hash), use_word(hash, now_ms - idle_ms, use.frequency) | kUseGiven, now_ms);
}

KeyUses::Use KeyUses::of(uint64_t hash, uint64_t written_ms, uint64_t now_ms) const {
  Use use{.idle_ms = now_ms - std::min(now_ms, written_ms)};
  if (const Word* const place = find(hash)) {
    const uint64_t word = *place;
    const uint64_t idle_ms = idle_ms_of(word, now_ms);
    use = {(word & kUseGiven) != 0 ? idle_ms : std::min(idle_ms, use.idle_ms),
           static_cast<uint8_t>(word), true};
  }
  use.frequency = decayed(use.frequency, use.idle_ms);
  return use;
}

}  // namespace syntropy
