#include "server/commands/common/key_events.h"

#include <algorithm>
#include <set>
#include <vector>

#include "server/commands/table.h"
#include "server/execution/context.h"
#include "server/services/clients/key_watch.h"

namespace syntropy {
namespace {

// Puts "new" before the first event of each of the keys that exists now.
void announce_new_keys(Call& call, size_t first_event, std::set<std::string_view> absent) {
  std::vector<KeyEvent>& events = call.tick.key_changes().events;
  if (events.size() <= first_event) return;
  const std::vector<KeyEvent> named(events.begin() + static_cast<ptrdiff_t>(first_event),
                                    events.end());
  events.resize(first_event);
  for (const KeyEvent& event : named) {
    const bool may_be_new = absent.erase(event.key) != 0 || event.db != call.db();
    if (may_be_new && call.tick.will_exist(event.db, event.key))
      notify(call, kNewKeyEvent, "new", event.key, event.db);
    events.push_back(event);
  }
}

template <class Handler>
void call_touching(Call& call, const Handler& handler) {
  call.tick.set_touching(!call.client.shared.no_touch.load(std::memory_order_relaxed));
  handler(call);
  call.tick.set_touching(false);
}

}  // namespace

void notify_removal(Call& call, EventClass type, std::string_view name, std::string_view key) {
  notify(call, type, name, key);
  if (call.tick.wants_events() && !call.tick.will_exist(call.db(), key))
    notify(call, kGenericEvent, "del", key);
}

void notify_store(Call& call, EventClass type, std::string_view name, std::string_view key,
                  size_t size) {
  if (size != 0) return notify(call, type, name, key);
  if (call.tick.wants_events() && call.tick.get(call.db(), key))
    notify(call, kGenericEvent, "del", key);
}

void touch_watched(Call& call, std::string_view key) {
  // A command that misses rows is run again, and may find something else then.
  if (call.tick.misses().empty() && call.tick.error().ok())
    call.server.watch->watched().touch(call.db(), key);
}

void call_handler(Call& call) {
  const uint32_t flags = call.spec.flags;
  const bool has_rows = (flags & (kReadOnly | kWrite)) != 0 && (flags & kAsksPeer) == 0;
  if (!has_rows) return call.spec.handler(call);
  if (!call.tick.wants_events()) return call_touching(call, call.spec.handler);
  KeyWatch& watch = *call.server.watch;
  const bool reads = (flags & kReadOnly) != 0;
  const bool looks = watch.publishes(reads ? kKeyMissEvent : kNewKeyEvent);
  std::set<std::string_view> absent;
  for_each_key(call.spec, call.args, [&](std::string_view key) {
    if (!reads) call.tick.key_changes().are_named = true;
    if (reads && tracks_reads(call.client)) watch.tracking().remember(call.client.id, key);
    if (!looks || call.tick.get(call.db(), key)) return;
    absent.insert(key);
    if (reads) notify(call, kKeyMissEvent, "keymiss", key);
  });
  (void)call.tick.take_lookups();
  const size_t first_event = call.tick.key_changes().events.size();
  call_touching(call, call.spec.handler);
  if (looks && !reads) announce_new_keys(call, first_event, std::move(absent));
}

void call_series_handler(Call& call, Series& series) {
  call_touching(call, [&](Call& first) { first.spec.series_handler(first, series); });
}

}  // namespace syntropy
