#include "merkle/walk_plan.h"

#include <cassert>

#include "merkle/row_mark.h"

namespace syntropy {
namespace {

// So many of the slots come before the result. There are more than that.
uint16_t slot_after(const SlotRanges& slots, uint64_t count) {
  auto range = slots.ranges().begin();
  for (; count > uint64_t{range->last} - range->first; ++range)
    count -= range->last - range->first + 1U;
  return static_cast<uint16_t>(range->first + count);
}

}  // namespace

void WalkPlan::begin(uint64_t rows) {
  waiting_ = {{0, kPositions}};
  rows_ = rows;
}

WalkPlan::Stretch WalkPlan::take_next() {
  assert(has_next());
  const Stretch next = waiting_.front();
  waiting_.pop_front();
  return next;
}

void WalkPlan::heard(Stretch asked, uint64_t rows, uint64_t next, const SlotRanges& slots) {
  assert(next > asked.from);
  if (next >= asked.end) return;
  const bool cuts =
      asked.from == 0 && rows != 0 && rows_ / rows > kMinRepliesToCut && !slots.empty();
  for (uint64_t i = 1; cuts && i < kStretches; ++i) {
    const uint64_t cut =
        first_position(kSlotLevel, slot_after(slots, slots.count() * i / kStretches));
    if (cut <= next) continue;
    waiting_.push_back({next, cut});
    next = cut;
  }
  waiting_.push_back({next, asked.end});
}

}  // namespace syntropy
