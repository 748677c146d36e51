#include "tests/simulation/clock_trouble.h"

#include <iterator>

namespace syntropy::testing {
namespace {

constexpr int64_t kHourMs = 3'600'000;

// Nobody sets the clock of a machine that is suspended. By the date alone it knows that it was.
bool stands_still(const SimNode& node) { return node.up() && !node.running(); }

}  // namespace

void ClockTrouble::skew_clocks() {
  for (auto& node : world_.nodes())
    node->clock().set_ahead_ms(static_cast<int64_t>(world_.random().below(400)) - 200);
}

void ClockTrouble::set_clocks() {
  constexpr int64_t kAhead[] = {0, 100, -100, 3000, -3000, 50'000, kHourMs, -kHourMs};
  SimNode& node = world_.any_node();
  if (stands_still(node)) return;
  const int64_t ahead = kAhead[world_.random().below(std::size(kAhead))];
  world_.trace("the clock of " + node.name() + " is " + std::to_string(ahead) + " ms ahead");
  world_.excuses().note_wrong_date();
  node.clock().jump_to_ms(ahead);
}

void ClockTrouble::glitch_clock() {
  constexpr int64_t kAheadMs[] = {3000, 60'000, 3'600'000, 86'400'000};
  SimNode& node = world_.any_node();
  if (stands_still(node)) return;
  const int64_t right_ms = node.clock().ahead_ms();
  const int64_t ahead_ms = kAheadMs[world_.random().below(std::size(kAheadMs))];
  world_.trace("the clock of " + node.name() + " is " + std::to_string(ahead_ms) +
               " ms ahead for a while");
  world_.excuses().note_wrong_date();
  node.clock().jump_to_ms(right_ms + ahead_ms);
  world_.in(50 + world_.random().below(2000),
            [this, &node, right_ms] { set_clock_back(node, right_ms); });
}

void ClockTrouble::set_clock_back(SimNode& node, int64_t right_ms) {
  if (!world_.troubled()) return;
  if (stands_still(node))
    return world_.in(50, [this, &node, right_ms] { set_clock_back(node, right_ms); });
  world_.trace("the clock of " + node.name() + " is set back");
  node.clock().jump_to_ms(right_ms);
}

}  // namespace syntropy::testing
