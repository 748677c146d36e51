#include "storage/base/slot_stamps.h"

#include <algorithm>
#include <utility>

namespace syntropy {
namespace {

uint16_t last_slot_of(const SlotStamps::Run& run) { return run.slots.last; }

}  // namespace

// Gives the stamp to the slots from the end of the last run on, before `end`.
void SlotStamps::append(uint32_t end, HlcStamp stamp) {
  const uint32_t first = runs_.empty() ? 0 : runs_.back().slots.last + 1U;
  if (end <= first) return;
  const auto last = static_cast<uint16_t>(end - 1);
  if (!runs_.empty() && runs_.back().stamp == stamp) {
    runs_.back().slots.last = last;
  } else {
    runs_.push_back({{static_cast<uint16_t>(first), last}, stamp});
  }
}

SlotStamps::SlotStamps(const SlotRanges& slots, HlcStamp inside, HlcStamp outside) {
  for (const SlotRange& range : slots.ranges()) {
    append(range.first, outside);
    append(range.last + 1U, inside);
  }
  append(kSlotCount, outside);
}

template <class Choose>
SlotStamps SlotStamps::combine(const SlotStamps& other, const Choose& choose) const {
  SlotStamps result;
  result.runs_.clear();
  for (auto a = runs_.begin(), b = other.runs_.begin(); a != runs_.end();) {
    const uint16_t last = std::min(a->slots.last, b->slots.last);
    result.append(last + 1U, choose(a->stamp, b->stamp));
    if (a->slots.last == last) ++a;
    if (b->slots.last == last) ++b;
  }
  return result;
}

HlcStamp SlotStamps::at(uint16_t slot) const {
  return std::ranges::lower_bound(runs_, slot, {}, last_slot_of)->stamp;
}

HlcStamp SlotStamps::least(const SlotRanges& slots) const {
  HlcStamp least = UINT64_MAX;
  for (const SlotRange& range : slots.ranges()) {
    auto run = std::ranges::lower_bound(runs_, range.first, {}, last_slot_of);
    for (; run != runs_.end() && run->slots.first <= range.last; ++run)
      least = std::min(least, run->stamp);
  }
  return least;
}

SlotRanges SlotStamps::below(const SlotStamps& other) const {
  const SlotStamps flags = combine(other, [](HlcStamp a, HlcStamp b) { return a < b ? 1U : 0U; });
  SlotRanges slots;
  for (const Run& run : flags.runs_) {
    if (run.stamp != 0) slots.add(run.slots);
  }
  return slots;
}

SlotStamps SlotStamps::only(const SlotRanges& slots, HlcStamp outside) const {
  return combine(SlotStamps(slots, 1), [outside](HlcStamp stamp, HlcStamp is_inside) {
    return is_inside != 0 ? stamp : outside;
  });
}

void SlotStamps::raise(const SlotStamps& other) {
  *this = combine(other, [](HlcStamp a, HlcStamp b) { return std::max(a, b); });
}

void SlotStamps::lower(const SlotStamps& other) {
  *this = combine(other, [](HlcStamp a, HlcStamp b) { return std::min(a, b); });
}

void SlotStamps::encode(std::string* out) const {
  put_varint64(out, runs_.size());
  for (const Run& run : runs_) {
    put_varint64(out, run.slots.count());
    put_varint64(out, run.stamp);
  }
}

bool SlotStamps::decode(ByteReader* reader) {
  uint32_t count = 0;
  if (!reader->read_varint32(&count)) return false;
  SlotStamps read;
  read.runs_.clear();
  uint32_t end = 0;
  for (uint32_t i = 0; i < count; ++i) {
    uint32_t slots = 0;
    HlcStamp stamp = 0;
    if (!reader->read_varint32(&slots) || !reader->read_varint64(&stamp) ||
        slots > kSlotCount - end)
      return false;
    end += slots;
    read.append(end, stamp);
  }
  if (end != kSlotCount || read.runs_.size() != count) return false;
  *this = std::move(read);
  return true;
}

}  // namespace syntropy
