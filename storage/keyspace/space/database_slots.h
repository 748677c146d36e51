// DatabaseSlots: in which slots each database may have rows. Row keys begin with their slot, so without
// this a walk over the smallest database would have to look into every slot of the store.
//
// The sets are in memory, and may be too large. After a start they have all slots, unless the store is
// empty. A commit adds the slots that it writes to, before its rows are visible. A flush empties the
// sets of its database. A walk that finds no key in a slot takes that slot out of the set of keys.
//
// Invariants
//   1. `rows` has the slot of each committed row of the database that is not flushed, parts too.
//   2. `keys` has the slot of each counted key. During an overrun (storage/keyspace/keyspace.h) a key may
//      be alive without being counted.
//
// Databases have their physical numbers. One that is in use takes at most 6 KiB.
//
// Thread safety: any thread. The calls of a commit need the keyspace's lock, held exclusively.
#pragma once

#include <bitset>
#include <cstdint>
#include <memory>
#include <mutex>
#include <vector>

#include "storage/base/slot.h"

namespace syntropy {

class DatabaseSlots {
 public:
  using Slots = std::bitset<kSlotCount>;
  enum class Content : uint8_t { kKeys, kRows };

  struct Write {
    uint16_t db = 0;
    uint16_t slot = 0;
    Content content = Content::kRows;  // kKeys: the row may be a key

    bool operator==(const Write&) const = default;
  };

  /// A walk over one database. It must begin before its iterator is made, and end before `all` does.
  class Walk {
   public:
    Walk(DatabaseSlots& all, uint16_t db, Content content);
    ~Walk();
    Walk(const Walk&) = delete;
    Walk& operator=(const Walk&) = delete;

    /// The slots to look into, for an iterator that was made before this call.
    Slots slots() const;
    /// The iterator has shown no key in these slots.
    void note_without_keys(const Slots& slots);

   private:
    friend class DatabaseSlots;

    DatabaseSlots& all_;
    const uint16_t db_;
    const Content content_;
    Slots at_begin_;
    Slots written_;  // by commits that the iterator may or may not show; guarded by all_.mutex_
  };

  DatabaseSlots(uint32_t databases, bool is_store_empty);

  /// Before the engine gets the rows.
  void begin_commit(std::vector<Write> writes);
  /// The commit has flushed the database. `has_survivors`: rows of earlier commits may be newer than
  /// the flush.
  void note_flush(uint16_t db, bool has_survivors);
  /// The rows are visible. A commit that fails needs no call.
  void end_commit();
  /// Rows have changed outside a commit, so any slot may have some.
  void forget();
  /// The store has no rows.
  void begin_empty();

  Slots rows(uint16_t db) const;
  /// The slots in which flushes have killed rows since forget_flushed().
  Slots flushed(uint16_t db) const;
  void forget_flushed();

 private:
  /// Takes no memory while it has all slots or none.
  class LazySlots {
   public:
    Slots get() const;
    void add(uint16_t slot);
    void assign(const Slots& slots);
    void fill(bool has_all);

   private:
    std::unique_ptr<Slots> some_;
    bool has_all_ = false;  // counts only if `some_` is null
  };
  struct Database {
    LazySlots keys;
    LazySlots rows;
    LazySlots flushed;
  };

  // With mutex_ held.
  void add(const Write& write);
  static void tell(Walk& walk, const Write& write);

  mutable std::mutex mutex_;  // guards all below
  std::vector<Database> databases_;
  std::vector<Write> pending_;  // of the commit that is under way
  std::vector<Walk*> walks_;
};

}  // namespace syntropy
