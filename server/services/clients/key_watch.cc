#include "server/services/clients/key_watch.h"

#include <cassert>
#include <utility>

#include "storage/keyspace/commit/commit_view.h"
#include "storage/keyspace/keyspace.h"

namespace syntropy {

KeyWatch::KeyWatch(Keyspace& keyspace, PubSub& pubsub, ClientRegistry& clients)
    : listeners_(keyspace.listeners()),
      interest_(keyspace.interest()),
      pubsub_(pubsub),
      waiters_(interest_),
      tracking_(interest_, clients) {
  listeners_.add(this);
}

KeyWatch::~KeyWatch() {
  interest_.in_events = 0;
  interest_.in_fills = 0;
  listeners_.remove(this);
}

void KeyWatch::set_notifications(uint32_t classes) {
  if ((classes & (kKeyspaceChannels | kKeyeventChannels)) == 0) classes = 0;
  if (classes != 0) ++interest_.in_events;
  if (classes_.exchange(classes) != 0) --interest_.in_events;
}

void KeyWatch::committed(const CommitView& commit, bool written) {
  if (!written) return;
  if (commit.has_writes()) watched_.note_writes(commit);
  const KeyChanges& changes = commit.key_changes();
  if (changes.empty()) return;
  waiters_.signal(changes.filled, /*wakes=*/true);
  tracking_.invalidate(changes);
  if (changes.events.empty()) return;
  if (!has_delay_ || !delay_.applies()) return publish(changes.events);
  delay_.run([this, events = changes.events] { publish(events); });
}

void KeyWatch::set_delay(Delay delay) {
  assert(!has_delay_);
  delay_ = std::move(delay);
  has_delay_ = true;
}

void KeyWatch::publish(const std::vector<KeyEvent>& events) {
  for (const KeyEvent& event : events) {
    if (!publishes(event.type)) continue;
    const std::string db = std::to_string(event.db) + "__:";
    if (publishes(kKeyspaceChannels)) pubsub_.publish("__keyspace@" + db + event.key, event.name);
    if (publishes(kKeyeventChannels))
      pubsub_.publish("__keyevent@" + db + std::string(event.name), event.key);
  }
}

}  // namespace syntropy
