// KeyChanges: what a tick has done to keys, in the terms of clients. It is the one stream behind waiting
// clients, keyspace notifications and client tracking. Nothing is collected unless somebody wants it.
//
// Commands name their events. For other ticks (a replica's, a merge, the embedded API) the commit
// derives them from the rows (derived_events.h).
//
// Thread safety: as the tick; KeyInterest from any thread.
#pragma once

#include <atomic>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "storage/base/event_classes.h"

namespace syntropy {

struct KeyEvent {
  EventClass type = kGenericEvent;
  std::string_view name;  // a literal, such as "lpush"
  uint16_t db = 0;        // as clients see it
  std::string key;
  uint64_t client = 0;  // the id of the one whose command it was; 0: none
};

struct KeyChanges {
  std::vector<KeyEvent> events;
  std::vector<std::string> changed;  // every key whose value may differ now, once
  std::vector<std::string> filled;   // keys whose waiting clients may have an answer now
  bool rearranged = false;           // a database was flushed or swapped
  bool were_announced = false;       // by an earlier commit, so this one derives no events
  bool are_named = false;            // a command has written, even if it had no event to name

  bool empty() const { return events.empty() && changed.empty() && filled.empty() && !rearranged; }
};

/// What ticks have to collect or keep for the listeners of their commits (commit_listener.h).
struct KeyInterest {
  std::atomic<uint32_t> in_events{0};          // how many want `events`, `changed` and `rearranged`
  std::atomic<uint32_t> in_fills{0};           // how many want `filled`
  std::atomic<bool> in_transient_keys{false};  // that one tick makes and deletes again
  std::atomic<uint32_t> in_whole_commands{0};  // how many need all of a command in one commit
  std::atomic<uint32_t> in_archive{0};         // how many readers of the log need archive_note.h
};

}  // namespace syntropy
