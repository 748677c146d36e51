// ScriptCache: the scripts that EVALSHA finds. It is in memory, and each node has its own.
//
// Invariant: a pinned script stays until clear(). The others, which came by EVAL, are evicted.
//
// Thread safety: any thread.
#pragma once

#include <atomic>
#include <cstdint>
#include <list>
#include <memory>
#include <mutex>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "server/services/lua/script.h"

namespace syntropy {

class ScriptCache {
 public:
  /// As in Redis 7.4. An application that puts its arguments into the code makes a script for each call.
  static constexpr size_t kMaxUnpinned = 500;

  /// Null if it isn't there. This is a use of the script.
  std::shared_ptr<const Script> find(const ScriptSha& sha);
  /// find() that leaves the order of eviction as it is.
  std::shared_ptr<const Script> peek(const ScriptSha& sha) const;
  /// Makes room by evicting the unpinned scripts that were used least recently. False, and nothing
  /// changes, if the pinned ones leave no room within `capacity_bytes`.
  bool add(const std::shared_ptr<const Script>& script, bool pinned, size_t capacity_bytes);
  void clear();

  struct Added {
    std::shared_ptr<const Script> script;
    bool pinned = false;
    uint64_t serial = 0;  // grows with each script that is added or pinned, from 1 on
  };
  /// Those with a higher serial, the least recently used first. They are for the caches of other nodes,
  /// which don't see the uses here. So a script that is in use while many others are added gets a new
  /// serial, and comes again.
  std::vector<Added> added_after(uint64_t serial) const;

  /// False if no script here has a "#!" line. Takes no lock.
  bool may_have_flags() const { return has_flags_.load(std::memory_order_relaxed); }

  struct Figures {
    size_t scripts = 0;
    size_t bytes = 0;
    uint64_t evicted = 0;  // since the start, or since reset_stats()
  };
  Figures figures() const;
  void reset_stats();

 private:
  using Scripts = std::list<std::shared_ptr<const Script>>;
  struct Entry {
    Scripts::iterator at;
    bool pinned;
    uint64_t serial;
    uint64_t added_before;  // `added_` when the script got its serial
  };

  mutable std::mutex mutex_;
  std::unordered_map<std::string_view, Entry> entries_;  // by the SHA within the script
  Scripts pinned_;
  Scripts unpinned_;  // the least recently used first
  size_t bytes_ = 0;
  size_t pinned_bytes_ = 0;
  uint64_t evicted_ = 0;
  uint64_t added_ = 0;  // scripts, ever
  uint64_t serial_ = 0;
  std::atomic<bool> has_flags_{false};
};

}  // namespace syntropy
