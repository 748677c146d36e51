// DenialLog: what ACL LOG shows. A denial that repeats within a minute is counted, not added.
// The members of a replica set share one log (server/network/admin_notes.h).
//
// Thread safety: any thread.
#pragma once

#include <atomic>
#include <deque>
#include <map>
#include <mutex>
#include <string>
#include <vector>

#include "server/services/access/selector.h"

namespace syntropy {

class DenialLog {
 public:
  static constexpr size_t kMostTextBytes = 1024;    // longer texts are cut
  static constexpr size_t kMaxSharedEntries = 128;  // that go to another member at once

  struct Entry {
    Denial::Reason reason = Denial::Reason::kNone;
    std::string context;  // toplevel, multi or lua
    std::string object;
    std::string user;
    std::string client;  // as in CLIENT INFO
    uint64_t at_ms = 0;  // Unix time of the last one
    uint64_t count = 1;
    // These are set by add().
    uint64_t id = 0;
    uint64_t created_ms = 0;  // Unix time of the first one
  };

  void add(Entry entry, size_t most_entries);
  /// The newest first.
  std::vector<Entry> newest(size_t count) const;
  void clear();
  /// How many denials there have been for that reason, since the start or reset_totals().
  uint64_t total(Denial::Reason reason) const;
  void reset_totals();

  /// Whether take_unsent() has something. Cheap enough for every request.
  bool has_unsent() const { return has_unsent_.load(std::memory_order_relaxed); }
  /// What add() has got since the last call, the oldest first. Repeated denials are counted.
  std::vector<Entry> take_unsent();
  /// Takes the primary's entries, the newest first, in place of this node's.
  void replace(const std::vector<Entry>& entries);
  /// Grows when the entries change.
  uint64_t generation() const { return generation_.load(std::memory_order_relaxed); }

 private:
  mutable std::mutex mutex_;
  std::deque<Entry> entries_;
  std::deque<Entry> unsent_;  // the newest first
  std::atomic<bool> has_unsent_{false};
  std::atomic<uint64_t> generation_{0};
  uint64_t next_id_ = 0;
  std::map<Denial::Reason, uint64_t> totals_;
};

}  // namespace syntropy
