#include "server/execution/watch_check.h"

#include <algorithm>

#include "storage/base/slot.h"
#include "storage/keyspace/tick.h"
#include "storage/types/watched_rows.h"

namespace syntropy {
namespace {

// Once a slot has left the shard, its rows here are stale or removed.
bool gets_writes_of(const Routing& routing, uint16_t slot) {
  const Routing::Node* const owner = routing.owner_of(slot);
  return owner != nullptr && (owner->id == routing.self || owner->id == routing.primary) &&
         !routing.given.contains(slot);
}

WatchVerdict verdict_on(const WatchedKey& key, const Routing* slots, Tick& tick) {
  if (slots != nullptr && !gets_writes_of(*slots, slot_of(key.key))) return WatchVerdict::kUnknown;
  if (key.entry) return key.entry->verdict(tick);
  // The proxy has watched the key at its former owner.
  return WatchList::Entry(key, WatchList::Handover{purged_keys_up_to(tick)}).verdict(tick);
}

}  // namespace

WatchVerdict check_watched(std::span<const WatchedKey> watched, const Routing* slots, Tick& tick) {
  WatchVerdict verdict = WatchVerdict::kUnchanged;
  for (const WatchedKey& key : watched) {
    verdict = std::max(verdict, verdict_on(key, slots, tick));
    if (verdict == WatchVerdict::kChanged) break;
  }
  (void)tick.take_lookups();  // these are no hits or misses of the client
  return verdict;
}

}  // namespace syntropy
