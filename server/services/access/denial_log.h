// DenialLog: what ACL LOG shows. A denial that repeats within a minute is counted, not added.
//
// Thread safety: any thread.
#pragma once

#include <deque>
#include <map>
#include <mutex>
#include <string>
#include <vector>

#include "server/services/access/selector.h"

namespace syntropy {

class DenialLog {
 public:
  static constexpr size_t kMostTextBytes = 1024;  // longer texts are cut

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

 private:
  mutable std::mutex mutex_;
  std::deque<Entry> entries_;
  uint64_t next_id_ = 0;
  std::map<Denial::Reason, uint64_t> totals_;
};

}  // namespace syntropy
