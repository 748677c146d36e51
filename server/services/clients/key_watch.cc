#include "server/services/clients/key_watch.h"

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
  const KeyChanges& changes = commit.key_changes();
  if (changes.empty()) return;
  waiters_.signal(changes.filled, /*wakes=*/true);
  tracking_.invalidate(changes);
  for (const KeyEvent& event : changes.events) {
    if (!publishes(event.type)) continue;
    const std::string db = std::to_string(event.db) + "__:";
    if (publishes(kKeyspaceChannels)) pubsub_.publish("__keyspace@" + db + event.key, event.name);
    if (publishes(kKeyeventChannels))
      pubsub_.publish("__keyevent@" + db + std::string(event.name), event.key);
  }
}

}  // namespace syntropy
