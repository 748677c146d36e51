// KeyChanges: what a tick has done to keys, in the terms of clients. It is the one stream behind waiting
// clients, keyspace notifications and client tracking. Nothing is collected unless somebody wants it.
//
// Commands name their events. For other ticks (a replica's, a merge, the embedded API) the commit
// derives them from the rows (derived_events.h).
//
// Thread safety: the listener is called once the changes are visible. If the tick has written, it still
// holds the keyspace's lock, so such calls come in the order of the commits.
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
  std::vector<std::string> filled;   // lists and sorted sets that may have got elements
  bool rearranged = false;           // a database was flushed or swapped

  bool empty() const { return events.empty() && changed.empty() && filled.empty() && !rearranged; }
};

class KeyListener {
 public:
  virtual ~KeyListener() = default;
  virtual void committed(const KeyChanges& changes) = 0;
};

struct KeyInterest {
  KeyListener* listener = nullptr;     // set before any of the counts is raised
  std::atomic<uint32_t> in_events{0};  // how many want `events`, `changed` and `rearranged`
  std::atomic<uint32_t> in_fills{0};   // how many want `filled`
};

}  // namespace syntropy
