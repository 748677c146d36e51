// Overlay: the rows that a tick has written and not committed yet, with the rows they replace.
//
// Each row written stands in it once, however often the tick writes it, so that a counter that is
// incremented a thousand times in a tick costs one put. A row that the tick removes for good stands
// in it as well, until it writes it again.
//
// Thread safety: one thread.
#pragma once

#include <array>
#include <cstdint>
#include <string_view>
#include <vector>

#include "storage/base/hlc.h"
#include "storage/keyspace/cache/row_cache.h"

namespace syntropy {

class Overlay {
 public:
  struct Entry {
    RowRef base;                 // the committed row; empty when there was none
    RowRef current;              // what the tick will write; of a removed row its key alone
    HlcStamp removed_up_to = 0;  // not 0: the row, of at most that stamp, is removed for good
    uint16_t db = 0;             // physical
    bool base_counted = false;   // the base was in the database's key count...
    bool base_expiring = false;  // ...and in its count of keys with an expiry
    int8_t keys_delta = 0;       // by which the tick changes the count, when it is measured
    uint64_t base_expires_at_ms = 0;
    size_t saved_at = 0;  // how many undos there were once what it was last was saved

    bool removed() const { return removed_up_to != 0; }
    /// The row stays as it is; only what it counts for may change.
    bool unchanged() const { return current.get() == base.get(); }
  };

  bool empty() const { return live_ == 0; }
  size_t size() const { return live_; }
  size_t bytes() const { return bytes_; }

  /// Null when the tick hasn't written the row.
  Entry* find(uint64_t hash, std::string_view row_key);

  /// Sets the current row of an entry, which is made like `fresh` if there is none. The reference
  /// is valid until the next call. `removed_up_to` as in Entry.
  Entry& set(const Entry& fresh, RowRef current, HlcStamp removed_up_to = 0);

  static constexpr size_t kMostPatchBytes = 12;
  /// Replaces some bytes of the value of `row`, which is the current or the committed one. A current
  /// row is changed in place, so who holds it sees the change.
  void patch(const RowBlock& row, size_t offset, std::string_view bytes);

  /// Everything set after mark() is undone by undo_to(mark). Marks may be nested. Of what a row was
  /// between two of them nothing is kept.
  size_t mark() { return marked_ = undo_.size(); }
  void undo_to(size_t mark);
  /// Frees what only undo_to() needs. No mark is valid any more.
  void forget_marks();

  void clear();

  /// Asks the processor for the beginnings of all rows, which a large tick has pushed out of its nearest caches.
  void prefetch() const;

  /// Entries in the order in which they were first written. Those undone are left out.
  template <class Visit>
  void for_each(Visit&& visit) {
    for (Entry& entry : entries_) {
      if (entry.current) visit(entry);
    }
  }

 private:
  struct Undo {
    uint32_t entry;
    RowRef previous;  // empty: the entry was made then
    HlcStamp previous_removed_up_to;
    // Of a patch, whose `entry` is kPatch: what the value of `previous` had there.
    uint32_t offset = 0;
    uint32_t size = 0;
    std::array<char, kMostPatchBytes> bytes = {};
  };
  static constexpr uint32_t kPatch = UINT32_MAX;

  size_t slot_of(uint64_t hash, std::string_view row_key) const;
  bool is_saved(uint32_t index) const;
  void grow();

  std::vector<Entry> entries_;
  std::vector<uint32_t> table_;  // open addressing; 0: free, else the entry's index + 1
  std::vector<Undo> undo_;
  size_t marked_ = 0;
  size_t live_ = 0;
  size_t bytes_ = 0;
};

}  // namespace syntropy
