// Overlay: the rows that a tick has written and not committed yet, with the rows they replace.
//
// Each row written stands in it once, however often the tick writes it, so that a counter that is
// incremented a thousand times in a tick costs one put. A row that the tick removes for good stands
// in it as well, until it writes it again.
//
// A script may write millions of rows in one tick. So no command may loop over all entries: it uses
// by_key() or for_each_changed(). A tick that calls neither pays nothing for them.
//
// A change of a long row may be a partial block (row_block.h). It is made whole when anybody looks at
// the entry, except through the functions that say otherwise. The first time, that copies the row. This
// *working copy* then takes later partial blocks in place, unless somebody else still holds it. For the
// commit, all changes of the row become one partial block again.
//
// Thread safety: one thread.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "storage/base/splices/changed_ranges.h"
#include "storage/base/hlc.h"
#include "storage/keyspace/cache/row_cache.h"
#include "storage/engine/engine.h"

namespace syntropy {

class Overlay {
 public:
  /// `base` is the committed row; it is empty when there was none. `current` is what the tick will
  /// write; of a removed row it has the key alone.
  struct Entry : BlockChange {
    HlcStamp removed_up_to = 0;  // not 0: the row, of at most that stamp, is removed for good
    uint16_t db = 0;             // physical
    bool base_counted = false;   // the base was in the database's key count...
    bool base_expiring = false;  // ...and in its count of keys with an expiry
    int8_t keys_delta = 0;       // by which the tick changes the count, when it is measured
    int8_t expiring_delta = 0;   // the same for the count of keys with an expiry
    uint64_t base_expires_at_ms = 0;
    // For the overlay itself.
    size_t saved_at = 0;        // how many undos there were once what it was last was saved
    uint32_t working_copy = 0;  // its number + 1; 0: the entry has never had one
    bool is_listed = false;     // among those that may be partial

    bool removed() const { return removed_up_to != 0; }
    /// The row stays as it is; only what it counts for may change.
    bool unchanged() const { return current.get() == base.get(); }
  };

  bool empty() const { return live_ == 0; }
  size_t size() const { return live_; }
  size_t bytes() const { return bytes_; }

  /// Null when the tick hasn't written the row.
  Entry* find(uint64_t hash, std::string_view row_key);

  /// The row as the tick has written it, if that is a partial block over the entry's base. Otherwise null.
  const RowBlock* find_partial(uint64_t hash, std::string_view row_key) const;

  /// Sets the current row of an entry, which is made like `fresh` if there is none. The reference
  /// is valid until the next call. `removed_up_to` as in Entry. If `current` is partial, it splices the
  /// row that find() gives now, or else `fresh.base`. It may also replace what find_partial() gives, and
  /// then splices the same base.
  Entry& set(Entry fresh, RowRef current, HlcStamp removed_up_to = 0);

  static constexpr size_t kMostPatchBytes = 12;
  /// Replaces some bytes of an entry's current row in place, so who holds the row sees the change.
  void patch(Entry& entry, size_t offset, std::string_view bytes);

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
    make_whole();
    for_each_as_written(visit);
  }
  /// The same, but partial blocks stay partial.
  template <class Visit>
  void for_each_as_written(Visit&& visit) {
    for (Entry& entry : entries_) {
      if (entry.current) visit(entry);
    }
  }

  /// Leaves no block partial.
  void make_whole();
  /// Before the commit: leaves only partial blocks that splice their entry's base. A working copy that
  /// has had only partial changes becomes such a block, so that nobody has to compare it with the base.
  void join_splices();

  /// Row keys, with the numbers of their entries. An entry that was undone has no `current`.
  using KeyOrder = std::map<std::string, uint32_t, std::less<>>;
  /// Valid until the next change. Takes time only for the entries that are new since the last call.
  const KeyOrder& by_key();
  const Entry& entry(uint32_t number) const { return entries_[number]; }

  /// Starts to note which entries are set. An undo ends that, and so do clear() and more changes than
  /// there are entries.
  void track_changes();
  bool tracks_changes() const { return tracks_changes_; }
  /// While tracks_changes(): visits the entries that were set since track_changes(), some of them twice.
  /// Partial blocks stay partial.
  template <class Visit>
  void for_each_changed(Visit&& visit) {
    for (const uint32_t number : set_again_) visit(entries_[number]);
    for (size_t number = tracked_; number < entries_.size(); ++number) visit(entries_[number]);
  }

 private:
  struct Slot {
    uint32_t hash = 0;   // the lower half, so that a search reads only the row that it looks for
    uint32_t entry = 0;  // the entry's number + 1; 0: the slot is free
  };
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
  struct WorkingCopy {
    uint32_t entry = 0;
    RowRef spliced;  // the copy, while the entry's current block is a partial block over it
    std::optional<ChangedRanges> ranges;  // where the copy differs from the base; empty: unknown
  };

  size_t slot_of(uint64_t hash, std::string_view row_key) const;
  bool is_saved(uint32_t index) const;
  uint32_t number_of(const Entry& entry) const {
    return static_cast<uint32_t>(&entry - entries_.data());
  }
  void set_current(Entry& entry, RowRef current, HlcStamp removed_up_to);
  void list_if_partial(Entry& entry);
  void make_whole(Entry& entry);
  WorkingCopy& working_copy_of(Entry& entry);
  void forget_working_copy(const Entry& entry);
  void uncount(const RowRef& row) { bytes_ -= std::min(bytes_, row->footprint()); }
  void grow();
  void stop_tracking();

  std::vector<Entry> entries_;
  std::vector<Slot> table_;  // open addressing
  std::vector<Undo> undo_;
  std::vector<uint32_t> partial_;  // the entries that may be partial
  std::vector<WorkingCopy> working_copies_;
  size_t marked_ = 0;
  size_t live_ = 0;
  size_t bytes_ = 0;

  KeyOrder by_key_;
  size_t ordered_ = 0;  // so many entries have been put into by_key_

  bool tracks_changes_ = false;
  size_t tracked_ = 0;               // how many entries there were at track_changes()
  std::vector<uint32_t> set_again_;  // of those
};

}  // namespace syntropy
