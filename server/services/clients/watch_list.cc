#include "server/services/clients/watch_list.h"

#include <set>
#include <string_view>
#include <vector>

#include "storage/keyspace/tick.h"

namespace syntropy {

bool WatchList::Entry::has_changed(Tick& tick) const {
  return swapped_away_ || tick.fingerprint(state_.db, state_.key, since_) != state_.fingerprint;
}

std::shared_ptr<const WatchList::Entry> WatchList::add(KeyState state) {
  std::unique_lock lock(shared_->mutex);
  const auto at = shared_->entries.emplace(shared_->entries.end(), std::move(state));
  ++shared_->size;
  lock.unlock();
  return {&*at, [shared = shared_, at](const Entry*) {
            const std::scoped_lock removal(shared->mutex);
            shared->entries.erase(at);
            --shared->size;
          }};
}

size_t WatchList::key_count() const {
  std::set<std::pair<uint16_t, std::string_view>> keys;
  const std::lock_guard lock(shared_->mutex);
  for (const Entry& entry : shared_->entries) keys.emplace(entry.state_.db, entry.state_.key);
  return keys.size();
}

void WatchList::swap_dbs(Tick& tick, uint16_t a, uint16_t b) {
  const std::scoped_lock lock(shared_->mutex);
  std::vector<std::pair<Entry*, bool>> concerned;  // and whether the key changes
  for (Entry& entry : shared_->entries) {
    const KeyState& state = entry.state_;
    if (state.db != a && state.db != b) continue;
    const bool exists = tick.get(a, state.key).has_value() || tick.get(b, state.key).has_value();
    concerned.emplace_back(&entry, exists || entry.has_changed(tick));
  }
  if (!tick.misses().empty() || tick.is_locked_out()) return;
  tick.swap_dbs(a, b);
  for (const auto& [entry, changes] : concerned) {
    if (changes) entry->swapped_away_ = true;
    // What came and went in the other database until now is no change.
    entry->since_ = tick.watch_stamp();
  }
}

}  // namespace syntropy
