#include "server/cluster/moves/slot_choice.h"

#include <algorithm>
#include <cmath>

namespace syntropy {
namespace {

constexpr int kMostPartsOfRanges = 4;
// Shares of the load that is to move.
constexpr double kCloseEnough = 0.01;
constexpr double kCostOfCut = 0.01;
constexpr double kCostOfAllSlots = 0.02;
constexpr double kGainOfNeighbour = 0.005;

struct SlotWindow {
  SlotRange range;
  double load = 0;
  int cuts = 0;  // of the range around it
  double score = 0;
};

bool borders_on(const SlotRanges& slots, SlotRange range) {
  return (range.first > 0 && slots.contains(static_cast<uint16_t>(range.first - 1))) ||
         (range.last < kSlotCount - 1 && slots.contains(static_cast<uint16_t>(range.last + 1)));
}

// Slides a window over each range. Its score is 0 if no window gets nearer to `wanted`.
SlotWindow best_window(const SlotRanges& from, const SlotRanges& to,
                       const std::vector<double>& loads, double wanted) {
  const double owned = from.count();
  SlotWindow best;
  for (const SlotRange& range : from.ranges()) {
    size_t end = range.first;  // behind the window
    size_t loaded_end = end;   // behind its last slot that has a load
    double sum = 0;
    for (size_t first = range.first; first <= range.last; sum -= loads[first++]) {
      if (end <= first) {
        end = first;
        sum = 0;
      }
      for (; end <= range.last && sum + loads[end] / 2 <= wanted; sum += loads[end++]) {
        if (loads[end] > 0) loaded_end = end + 1;
      }
      if (loaded_end <= first) continue;
      for (const size_t behind : {loaded_end, end}) {
        const SlotRange part{static_cast<uint16_t>(first), static_cast<uint16_t>(behind - 1)};
        const int cuts = int{part.first != range.first} + int{part.last != range.last};
        const double cost = cuts * kCostOfCut + part.count() / owned * kCostOfAllSlots -
                            (cuts < 2 && borders_on(to, part) ? kGainOfNeighbour : 0);
        const double score = (wanted - std::abs(wanted - sum)) * (1 - cost);
        if (score > best.score) best = {part, sum, cuts, score};
      }
    }
  }
  return best;
}

}  // namespace

SlotChoice choose_slots(SlotRanges from, const SlotRanges& to, const std::vector<double>& loads,
                        double wanted) {
  SlotChoice choice;
  int parts = 0;
  while (parts < kMostPartsOfRanges && choice.load < wanted * (1 - kCloseEnough)) {
    const SlotWindow window = best_window(from, to, loads, wanted - choice.load);
    if (window.score <= 0) break;
    from.remove(window.range);
    choice.slots.add(window.range);
    choice.load += window.load;
    if (window.cuts != 0) ++parts;
  }
  return choice;
}

}  // namespace syntropy
