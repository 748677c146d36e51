// How commands name their keyspace events (storage/keyspace/commit/key_changes.h). Every command that changes
// a key names at least one for it. If nobody listens, all of this does nothing.
//
// Thread safety: as handlers.
#pragma once

#include <string>
#include <string_view>

#include "server/execution/command.h"

namespace syntropy {

/// `name` is a literal.
inline void notify(Call& call, EventClass type, std::string_view name, std::string_view key,
                   uint16_t db) {
  if (call.tick.wants_events())
    call.tick.key_changes().events.push_back({type, name, db, std::string(key), call.client.id});
}
inline void notify(Call& call, EventClass type, std::string_view name, std::string_view key) {
  notify(call, type, name, key, call.db());
}
/// Of the key that is the first argument.
inline void notify(Call& call, EventClass type, std::string_view name) {
  notify(call, type, name, call.args[1]);
}

/// Elements were removed. If they were the last, "del" follows.
void notify_removal(Call& call, EventClass type, std::string_view name, std::string_view key);
/// The key is about to be replaced by a result of that size. An empty one deletes it.
void notify_store(Call& call, EventClass type, std::string_view name, std::string_view key,
                  size_t size);

/// Breaks the watches of the key. For a command that Redis counts as a write though it changes no row.
void touch_watched(Call& call, std::string_view key);

/// Runs the command's handler. Adds the events "keymiss" and "new", and tracks the keys that it reads.
/// Its keys count as used, unless the handler turns Tick::set_touching() off.
void call_handler(Call& call);
/// The same for a series, while nobody wants events.
void call_series_handler(Call& call, Series& series);

}  // namespace syntropy
