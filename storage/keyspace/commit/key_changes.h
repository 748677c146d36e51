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
  std::vector<std::string> filled;   // keys whose waiting clients may have an answer now
  bool rearranged = false;           // a database was flushed or swapped

  bool empty() const { return events.empty() && changed.empty() && filled.empty() && !rearranged; }
};

class KeyListener {
 public:
  virtual ~KeyListener() = default;
  virtual void committed(const KeyChanges& changes) = 0;
};

class Tick;

/// Sees commits as rows. All calls come under the keyspace's lock, held exclusively.
class CommitObserver {
 public:
  virtual ~CommitObserver() = default;
  /// The tick is about to commit what it has written. It may be read, not changed.
  virtual void committing(Tick& tick) = 0;
  /// Follows each committing(). False: nothing was written.
  virtual void committed(bool written) = 0;
  /// Rows have changed in a way that no commit has shown.
  virtual void lost_track() = 0;
};

struct KeyInterest {
  std::atomic<CommitObserver*> observer{nullptr};  // once set, it must outlive all ticks
  KeyListener* listener = nullptr;                 // set before any of the counts is raised
  std::atomic<uint32_t> in_events{0};  // how many want `events`, `changed` and `rearranged`
  std::atomic<uint32_t> in_fills{0};   // how many want `filled`
};

}  // namespace syntropy
