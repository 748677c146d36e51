// WatchList: the keys that WATCH watches on this node, of all clients.
//
// EXEC finds a change in the key's own rows (storage/types/watched_rows.h), so a watch can go on at another
// node of the shard. This list notes what the rows don't tell, or will forget:
//
//   - SWAPDB puts other rows in their place.
//   - An absent key comes and goes, and its tombstone is dropped. If another node has made those writes,
//     storage/keyspace/space/dropped_keys.h has what is left of them.
//   - A command counts as a write though it changes nothing.
//
// Invariant: a watch is broken only by a write to its key. If this node may have missed such a write, the
// verdict is kUnknown.
//
// Thread safety: any thread.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>

namespace syntropy {

class CommitView;
class Tick;

/// A watched key, and what it was when WATCH ran (watch_fingerprint(), Tick::watch_stamp).
struct KeyState {
  uint16_t db;
  std::string key;
  uint64_t fingerprint;
  uint64_t since;
};

/// What has become of a watched key. Of several keys, the greatest verdict counts. The numbers are part of
/// the wire format (server/dispatch/ties.h).
enum class WatchVerdict : uint8_t { kUnchanged, kUnknown, kChanged };

class WatchList {
 public:
  /// Of a watch that began at another node.
  struct Handover {
    uint64_t purged_up_to = 0;  // Keyspace::purged_keys_up_to() here, when the watch arrives
    WatchVerdict noted = WatchVerdict::kUnchanged;  // Entry::noted() at the other node
  };

  class Entry {
   public:
    Entry(KeyState state, std::optional<Handover> handover);

    /// The answer counts only if the tick misses no rows.
    WatchVerdict verdict(Tick& tick) const;
    /// What another node needs to go on with the watch.
    KeyState state() const { return {state_.db, state_.key, state_.fingerprint, since_}; }
    /// The verdict as far as it is known without the rows.
    WatchVerdict noted() const { return noted_; }

   private:
    friend class WatchList;
    void note(WatchVerdict verdict) const;

    const KeyState state_;
    const std::optional<Handover> handover_;  // unset: WATCH ran here
    // The list changes these two under its mutex. They only grow.
    mutable std::atomic<uint64_t> since_;
    mutable std::atomic<WatchVerdict> noted_;
  };

  /// The key is watched until the last copy of the pointer goes. That may be after this list.
  std::shared_ptr<const Entry> add(KeyState state, std::optional<Handover> handover = std::nullopt);
  bool empty() const { return shared_->size.load() == 0; }

  /// How many different keys are watched.
  size_t key_count() const;

  /// Breaks the watches of a key, for a command that Redis counts as a write though it changes nothing.
  void touch(uint16_t db, std::string_view key);
  /// Breaks the watches of absent keys whose rows the commit has written. For CommitListener::committed().
  void note_writes(const CommitView& commit);
  /// Swaps two databases. As in Redis, that changes a key which exists in either of them.
  /// If the tick misses rows, nothing is noted, and the command has to be run again.
  void swap_dbs(Tick& tick, uint16_t a, uint16_t b);

 private:
  struct ByKey {
    using is_transparent = void;
    static std::string_view key_of(std::string_view key) { return key; }
    static std::string_view key_of(const Entry& entry) { return entry.state_.key; }
    bool operator()(const auto& a, const auto& b) const { return key_of(a) < key_of(b); }
  };
  struct Shared {
    std::mutex mutex;
    std::multiset<Entry, ByKey> entries;
    std::atomic<size_t> size{0};
    std::atomic<size_t> absent{0};  // entries whose key was absent when WATCH ran
  };
  const std::shared_ptr<Shared> shared_ = std::make_shared<Shared>();
};

}  // namespace syntropy
