#include "tests/simulation/majority_clients.h"

#include <optional>
#include <utility>

#include "storage/base/slot.h"

namespace syntropy::testing {

std::string MajorityClients::key_of(size_t slot, size_t number) {
  return "{q" + std::to_string(slot) + "}" + std::to_string(number);
}

void MajorityClients::add_slots(std::set<uint16_t>* slots) {
  for (size_t slot = 0; slot < kSlots; ++slot) slots->insert(slot_of(key_of(slot, 0)));
}

void MajorityClients::request() {
  constexpr TimeMs kMaxDelayMs = 400;
  const size_t slot = world_.random().below(kSlots);
  const bool writes = world_.random().one_in(2);
  const std::optional<Admitted> request =
      admit_anywhere(world_, key_of(slot, 0), {WriteAcks::kMajority, writes});
  if (!request) return;
  if (!world_.random().one_in(8)) return execute(*request, slot, writes);
  world_.in(1 + world_.random().below(kMaxDelayMs), [this, request, slot, writes] {
    if (may_still_execute(*request)) execute(*request, slot, writes);
  });
}

void MajorityClients::execute(const Admitted& request, size_t slot, bool writes) {
  const size_t number = added_[slot].size();
  std::vector<bool> seen(number);
  const Status done = execute_admitted(request, [&](Tick& tick) {
    for (size_t i = 0; i < number; ++i) seen[i] = tick.get(0, key_of(slot, i)).has_value();
    if (writes) tick.put(0, key_of(slot, number), RowKind::kString, "v", 0);
  });
  // A write that has failed may be in the store all the same.
  if (writes) added_[slot].push_back({seen});
  if (!done.ok()) return;
  std::vector<size_t> unseen;
  for (size_t i = 0; i < number; ++i) {
    if (added_[slot][i].is_shown && !seen[i]) unseen.push_back(i);
  }
  when_released(*request.node, writes, request.guarantee, [=, this] {
    for (size_t i = 0; i < number; ++i) added_[slot][i].is_shown |= seen[i];
    if (writes) check_write(slot, number, unseen);
  });
}

void MajorityClients::check_write(size_t slot, size_t number, const std::vector<size_t>& unseen) {
  if (world_.past().breaks_majority() || world_.figures().flushes != 0) return;
  if (!world_.mix().reads(FormatLevel::kTerms)) return;  // a replaced primary is not fenced off
  const auto fail = [&](size_t other, const char* which) {
    world_.fail("a majority has acknowledged " + key_of(slot, number) + " without " +
                key_of(slot, other) + ", which " + which);
  };
  if (!unseen.empty()) return fail(unseen.front(), "was shown before");
  std::vector<Added>& added = added_[slot];
  for (size_t other = 0; other < added.size(); ++other) {
    if (!added[other].is_acknowledged) continue;
    const bool is_ordered = other < number ? added[number].seen[other] : added[other].seen[number];
    if (!is_ordered) return fail(other, "was acknowledged at the same time");
  }
  added[number].is_shown = added[number].is_acknowledged = true;
  ++world_.figures().ordered;
}

}  // namespace syntropy::testing
