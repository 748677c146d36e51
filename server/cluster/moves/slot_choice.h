// Which slots a primary gives away when load is balanced.
//
// Thread safety: a pure function.
#pragma once

#include <vector>

#include "storage/base/slot_ranges.h"

namespace syntropy {

struct SlotChoice {
  SlotRanges slots;
  double load = 0;
};

/// Slots of `from` that carry about `wanted`. `loads` is by slot. It takes whole ranges and at most four parts of ranges. It prefers the ends of ranges, few slots, and neighbours of `to`. Empty if every loaded slot carries more than twice `wanted`.
SlotChoice choose_slots(SlotRanges from, const SlotRanges& to, const std::vector<double>& loads,
                        double wanted);

}  // namespace syntropy
