#include "storage/base/slot_stamps.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <vector>

#include "storage/base/random.h"

namespace syntropy {
namespace {

// Few slots at both ends, so that ranges meet each other and the bounds.
SlotRanges random_slots(Random& random) {
  constexpr uint32_t kWidth = 24;
  SlotRanges slots;
  for (uint64_t left = random.below(4); left != 0; --left) {
    const uint32_t base = random.one_in(4) ? kSlotCount - kWidth : 0;
    const auto first = static_cast<uint16_t>(base + random.below(kWidth));
    const uint64_t length = random.below(std::min<uint64_t>(8, kSlotCount - first));
    slots.add({first, static_cast<uint16_t>(first + length)});
  }
  return slots;
}

TEST(SlotStamps, LeastIsThatOfTheSingleSlots) {
  for (uint64_t seed = 1; seed <= 300; ++seed) {
    SCOPED_TRACE(seed);
    SeededRandom random(seed);
    SlotStamps stamps(100);
    std::vector<HlcStamp> by_slot(kSlotCount, 100);
    for (int change = 0; change < 6; ++change) {
      const SlotRanges slots = random_slots(random);
      const HlcStamp stamp = random.below(100);
      stamps.lower(SlotStamps(slots, stamp, UINT64_MAX));
      for (const SlotRange& range : slots.ranges()) {
        for (uint32_t slot = range.first; slot <= range.last; ++slot)
          by_slot[slot] = std::min(by_slot[slot], stamp);
      }
    }
    const SlotRanges asked = random_slots(random);
    HlcStamp least = UINT64_MAX;
    for (const SlotRange& range : asked.ranges()) {
      for (uint32_t slot = range.first; slot <= range.last; ++slot) {
        ASSERT_EQ(stamps.at(static_cast<uint16_t>(slot)), by_slot[slot]);
        least = std::min(least, by_slot[slot]);
      }
    }
    EXPECT_EQ(stamps.least(asked), least);
    EXPECT_EQ(stamps.least(SlotRanges::all()), std::ranges::min(by_slot));
  }
}

}  // namespace
}  // namespace syntropy
