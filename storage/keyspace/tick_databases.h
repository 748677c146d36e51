// TickDatabases: the databases as one tick sees them: their mapping, flush stamps and purge watermark,
// with what the tick has changed of these and not committed.
//
// Thread safety: one thread. Changes need the keyspace's lock, held exclusively.
#pragma once

#include <algorithm>
#include <cassert>
#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "storage/keyspace/shared_state.h"
#include "storage/row/local_records.h"

namespace syntropy {

class TickDatabases {
 public:
  struct Changes {
    std::vector<uint16_t> physical;     // the mapping; empty: unchanged
    std::vector<HlcStamp> flush_stamp;  // by physical number; empty: unchanged, 0: this one too
    // What a flush stamp of another node leaves of the committed keys, by physical number; empty:
    // nothing, as after one of our own.
    std::vector<DatabaseCounts> survivors;
    HlcStamp purged_up_to = 0;  // the purge watermark; 0: unchanged
  };

  /// `committed` must outlive this.
  explicit TickDatabases(const CommittedDatabases& committed) : committed_(committed) {}

  /// Whose rows those of a client's database are; kLibraryDb stands for itself. All other numbers here
  /// are physical, but for swap()'s.
  uint16_t physical(uint16_t db) const {
    if (db >= committed_.count) [[unlikely]] {
      assert(db == kLibraryDb);
      return db;
    }
    if (!changes_.physical.empty()) return changes_.physical[db];
    if (!frozen_.empty()) return frozen_[db].physical;
    return committed_.physical[db].load(std::memory_order_relaxed);
  }
  /// The reverse. nullopt: clients don't see that database.
  std::optional<uint16_t> logical(uint16_t physical_db) const {
    for (uint32_t i = 0; i < committed_.count; ++i) {
      const auto db = static_cast<uint16_t>((physical_db + i) % committed_.count);
      if (physical(db) == physical_db) return db;
    }
    return std::nullopt;
  }
  /// Rows with a stamp up to it are flushed; 0: none are.
  HlcStamp flush_stamp(uint16_t db) const {
    if (db >= committed_.count) return 0;  // storage/row/library_row.h
    if (flushed_here(db)) return changes_.flush_stamp[db];
    if (!frozen_.empty()) return frozen_[db].flush_stamp;
    return committed_.at[db].flush_stamp.load(std::memory_order_relaxed);
  }
  bool flushed_here(uint16_t db) const {
    return db < changes_.flush_stamp.size() && changes_.flush_stamp[db] != 0;
  }
  /// What a flush of this tick leaves of the committed keys.
  DatabaseCounts survivors(uint16_t db) const {
    return changes_.survivors.empty() ? DatabaseCounts{} : changes_.survivors[db];
  }
  HlcStamp purged_up_to() const {
    return std::max(changes_.purged_up_to, committed_.purged_up_to.load());
  }

  /// Keyspace::purged_keys_up_to(), with what the tick has changed.
  HlcStamp purged_keys_up_to() const {
    return std::min(purged_up_to(), committed_.purged_keys_up_to.load());
  }

  /// Nothing survives, unless set_survivors() follows.
  void flush(uint16_t db, HlcStamp stamp) {
    changes_.flush_stamp.resize(committed_.count);
    changes_.flush_stamp[db] = stamp;
    if (!changes_.survivors.empty()) changes_.survivors[db] = {};
  }
  void set_survivors(uint16_t db, DatabaseCounts counts) {
    changes_.survivors.resize(committed_.count);
    changes_.survivors[db] = counts;
  }
  void swap(uint16_t a, uint16_t b) {
    if (changes_.physical.empty()) {
      changes_.physical.assign(committed_.physical.begin(), committed_.physical.end());
    }
    std::swap(changes_.physical[a], changes_.physical[b]);
  }
  void set_purged_up_to(HlcStamp stamp) { changes_.purged_up_to = stamp; }

  /// Whether the tick has flushed or exchanged databases.
  bool rearranged() const { return !changes_.physical.empty() || !changes_.flush_stamp.empty(); }
  bool changed() const { return rearranged() || changes_.purged_up_to != 0; }
  const Changes& changes() const { return changes_; }
  /// Goes back to what changes() once was.
  void restore(Changes changes) { changes_ = std::move(changes); }

  /// For a tick that goes on with a snapshot: until thaw(), it doesn't see what other ticks flush or
  /// exchange. The keyspace's lock is held.
  void freeze() {
    frozen_.resize(committed_.count);
    for (size_t db = 0; db < frozen_.size(); ++db)
      frozen_[db] = {committed_.physical[db].load(), committed_.at[db].flush_stamp.load()};
  }
  /// After freeze(): the client's database has the rows of another one, as they were at that flush stamp.
  void redirect(uint16_t db, uint16_t physical_db, HlcStamp flush_stamp) {
    frozen_[db].physical = physical_db;
    frozen_[physical_db].flush_stamp = flush_stamp;
  }
  void thaw() { frozen_.clear(); }

 private:
  struct Frozen {
    uint16_t physical = 0;     // of the client's database of that number
    HlcStamp flush_stamp = 0;  // of the physical database of that number
  };

  const CommittedDatabases& committed_;
  Changes changes_;
  std::vector<Frozen> frozen_;  // empty: not frozen
};

}  // namespace syntropy
