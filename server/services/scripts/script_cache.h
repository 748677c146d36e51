// ScriptCache: the scripts that EVALSHA finds. It is in memory, and each node has its own.
//
// Invariant: a pinned script stays until clear().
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
  /// Null if it isn't there.
  std::shared_ptr<const Script> find(const ScriptSha& sha);
  /// Makes room by evicting the unpinned scripts that were used least recently. False, and nothing
  /// changes, if the pinned ones leave no room within `capacity_bytes`.
  bool add(const std::shared_ptr<const Script>& script, bool pinned, size_t capacity_bytes);
  void clear();

  struct Added {
    std::shared_ptr<const Script> script;
    bool pinned = false;
    uint64_t serial = 0;  // grows with each script that is added or pinned, from 1 on
  };
  /// Those with a higher serial, in any order.
  std::vector<Added> added_after(uint64_t serial) const;

  /// False if no script here has a "#!" line. Takes no lock.
  bool may_have_flags() const { return has_flags_.load(std::memory_order_relaxed); }

  struct Figures {
    size_t scripts = 0;
    size_t bytes = 0;
    uint64_t evicted = 0;  // since the start
  };
  Figures figures() const;

 private:
  using Scripts = std::list<std::shared_ptr<const Script>>;
  struct Entry {
    Scripts::iterator at;
    bool pinned;
    uint64_t serial;
  };

  mutable std::mutex mutex_;
  std::unordered_map<std::string_view, Entry> entries_;  // by the SHA within the script
  Scripts pinned_;
  Scripts unpinned_;  // the least recently used first
  size_t bytes_ = 0;
  size_t pinned_bytes_ = 0;
  uint64_t evicted_ = 0;
  uint64_t serial_ = 0;
  std::atomic<bool> has_flags_{false};
};

}  // namespace syntropy
