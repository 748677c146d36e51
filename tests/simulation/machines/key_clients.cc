#include "tests/simulation/machines/key_clients.h"

#include <algorithm>

#include "storage/base/slot.h"
#include "tests/simulation/request_path.h"

namespace syntropy::testing {

void KeyClients::write() {
  SeededRandom& random = world_.random();
  if (keys_.empty() || random.one_in(4)) keys_.emplace_back();
  const size_t key = random.one_in(4) ? keys_.size() - 1 : random.below(keys_.size());
  const std::string name = name_of(key);
  const std::optional<Admitted> request = admit_anywhere(world_, name);
  if (!request) return;
  const size_t index = keys_[key].values.size();
  const std::string value = random.one_in(3) ? "" : std::to_string(index);
  const Status done = execute_admitted(*request, [&](Tick& tick) {
    if (value.empty()) {
      (void)tick.erase(0, name);
    } else {
      (void)tick.put(0, name, RowKind::kString, value, 0);
    }
  });
  keys_[key].values.push_back(value);
  ++world_.figures().writes;
  if (name == world_.options().trace_key)
    world_.trace(request->node->name() + " writes '" + value + "'");
  if (!done.ok()) return;
  when_released(*request->node, /*wrote=*/true, request->guarantee, [this, key, index] {
    keys_[key].acknowledged = std::max(keys_[key].acknowledged, index);
    ++world_.figures().acknowledged;
  });
}

void KeyClients::check() {
  for (size_t key = 0; key < keys_.size(); ++key) {
    const std::string name = name_of(key);
    SimNode& owner = world_.owner_of(slot_of(name));
    Tick tick(owner.keyspace());
    tick.begin_command(owner.clock().wall_ms(), ReadTier::kDisk);
    const std::optional<RowView> row = tick.get(0, name);
    const std::string value(row ? row->payload : "");
    const auto& [values, acknowledged] = keys_[key];
    if (std::find(values.begin() + static_cast<ptrdiff_t>(acknowledged), values.end(), value) !=
        values.end())
      continue;
    return world_.fail(name + " is '" + value + "' at " + owner.name() +
                       ", after the acknowledged '" + values[acknowledged] + "'");
  }
}

}  // namespace syntropy::testing
