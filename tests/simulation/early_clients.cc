#include "tests/simulation/early_clients.h"

#include <algorithm>
#include <optional>
#include <ranges>

#include "storage/base/slot.h"
#include "tests/simulation/recorded_writes.h"

namespace syntropy::testing {

std::string EarlyClients::key_of(size_t number) {
  constexpr const char* kTags[] = {"{k1}", "{k2}", "{k3}", "{bank0}"};
  return kTags[number % std::size(kTags)] + ("early" + std::to_string(number));
}

void EarlyClients::request() {
  constexpr TimeMs kMaxDelayMs = 400;
  constexpr size_t kRecentKeys = 20;
  const bool is_new = keys_.empty() || !random_.one_in(3);
  if (is_new) keys_.emplace_back();
  const size_t number =
      keys_.size() - 1 - (is_new ? 0 : random_.below(std::min(keys_.size(), kRecentKeys)));
  const std::optional<Admitted> request = admit_anywhere(world_, key_of(number), {WriteAcks::kOne});
  if (!request) return;
  if (!random_.one_in(8)) return execute(*request, number);
  world_.in(1 + random_.below(kMaxDelayMs), [this, request, number] {
    if (may_still_execute(*request)) execute(*request, number);
  });
}

void EarlyClients::execute(const Admitted& request, size_t number) {
  SimNode& node = *request.node;
  const std::string key = key_of(number);
  std::vector<Change>& changes = keys_[number];
  // So the changes of a key are those of one log, and only the last one needs to be set aside.
  if (!changes.empty() &&
      (changes.back().value.empty() || value_at(node, key) != changes.back().value))
    return;
  const size_t index = changes.size();
  const std::string value = index != 0 && random_.one_in(2) ? "" : "v" + std::to_string(index);
  changes.push_back({value, node.index(), world_.now()});
  const Status done = execute_admitted(request, [&](Tick& tick) {
    value.empty() ? (void)tick.erase(0, key) : tick.put(0, key, RowKind::kString, value, 0);
  });
  if (!done.ok()) return;
  world_.observer().served(node, slot_of(key));
  when_released(node, /*wrote=*/true, request.guarantee, [this, number, index] {
    keys_[number][index].is_answered = true;
    ++world_.figures().early;
  });
  const Guarantee commit{WriteAcks::kMajority, request.routing->quorum.term, slot_of(key)};
  when_released(node, /*wrote=*/true, commit,
                [this, number, index] { keys_[number][index].is_committed = true; });
}

EarlyClients::SetAsideValues EarlyClients::read_set_aside() const {
  SetAsideValues values;
  for (const auto& node : world_.nodes()) {
    if (node->membership().primary()) continue;
    for (const SetAsideEntry& entry : node->set_aside()) {
      for (const auto& [row_key, row] : entry.rows)
        values[std::string(decode_row_key(row_key)->key)].emplace(
            decode_row(row)->kind == RowKind::kString ? decode_row(row)->payload : "");
    }
  }
  return values;
}

void EarlyClients::check() {
  SetAsideValues set_aside = read_set_aside();
  for (size_t number = 0; number < keys_.size(); ++number) {
    const auto possible = std::ranges::find_last(keys_[number], true, &Change::is_answered);
    if (possible.empty()) continue;
    const std::string key = key_of(number);
    const std::string value = value_at(world_.owner_of(slot_of(key)), key);
    const Change& last = possible.front();
    if (std::ranges::contains(possible, value, &Change::value) ||
        world_.past().may_have_flushed(slot_of(key), last.at))
      continue;
    const bool is_set_aside = std::ranges::any_of(
        possible, [&](const Change& change) { return set_aside[key].contains(change.value); });
    if (is_set_aside) world_.reach(RareState::kEarlyWriteSetAside);
    if (!last.is_committed && world_.excuses().allow_early_loss(last.node, last.at, is_set_aside))
      continue;
    world_.report_loss(key, last.at,
                       "an early reply's write is lost: " + key + " is [" + value + "] after the " +
                           (last.is_committed ? "committed [" : "uncommitted [") + last.value +
                           "] on node " + std::to_string(last.node) + " at " +
                           std::to_string(last.at) + " ms" +
                           (is_set_aside ? "" : ", and it is not set aside"));
  }
}

}  // namespace syntropy::testing
