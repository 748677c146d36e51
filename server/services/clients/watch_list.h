// WatchList: the keys that WATCH watches on this node, of all clients.
//
// EXEC finds a change in the key's own row (Tick::fingerprint). SWAPDB puts other rows in its place, so
// it goes through this list and notes what the rows would have told.
//
// Thread safety: any thread.
#pragma once

#include <atomic>
#include <cstdint>
#include <list>
#include <memory>
#include <mutex>
#include <string>
#include <utility>

namespace syntropy {

class Tick;

/// A watched key, and what it was when WATCH ran (Tick::fingerprint, Tick::watch_stamp).
struct KeyState {
  uint16_t db;
  std::string key;
  uint64_t fingerprint;
  uint64_t since;
};

class WatchList {
 public:
  class Entry {
   public:
    explicit Entry(KeyState state) : state_(std::move(state)), since_(state_.since) {}
    /// Whether EXEC must fail. The answer counts only if the tick misses no rows.
    bool has_changed(Tick& tick) const;

   private:
    friend class WatchList;
    const KeyState state_;
    std::atomic<uint64_t> since_;
    std::atomic<bool> swapped_away_{false};
  };

  /// The key is watched until the last copy of the pointer goes. That may be after this list.
  std::shared_ptr<const Entry> add(KeyState state);
  bool empty() const { return shared_->size.load() == 0; }

  /// How many different keys are watched.
  size_t key_count() const;

  /// Swaps two databases. As in Redis, that changes a key which exists in either of them.
  /// If the tick misses rows, nothing is noted, and the command has to be run again.
  void swap_dbs(Tick& tick, uint16_t a, uint16_t b);

 private:
  struct Shared {
    std::mutex mutex;
    std::list<Entry> entries;
    std::atomic<size_t> size{0};
  };
  const std::shared_ptr<Shared> shared_ = std::make_shared<Shared>();
};

}  // namespace syntropy
