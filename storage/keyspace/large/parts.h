// Parts: the parts of one value (storage/row/part.h) in a tick. Every write of a part goes through here,
// whoever has made it, and keeps the part records (storage/row/part_records.h) in step. Only a change
// within a listed piece of a string doesn't: no record depends on it.
//
// Invariants, after any commit
//   1. The summary counts the stored parts that aren't flushed. The directory names the listed ones,
//      except those of lists and streams. The order index has these, and those of sorted sets.
//   2. If the key's first row is a head of this kind, the summary's floor is that head's.
//   3. Each part that has an expiry has an expiry record.
//
// Deleting a value raises the floor and empties the directory, in constant time. The rows go later: by
// proof at a site, else by the PartSweeper.
//
// Thread safety: as the tick; the keyspace's lock is held, or a snapshot is read. Reads that fail are
// reported to the TickRows. Of one owner, only one Parts may have unsaved changes at a time.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "storage/keyspace/large/listing_batch.h"
#include "storage/keyspace/large/order_index.h"
#include "storage/keyspace/large/part_directory.h"
#include "storage/keyspace/tick_store.h"
#include "storage/row/collection_edit.h"
#include "storage/row/life.h"
#include "storage/row/part_records.h"

namespace syntropy {

class Parts {
 public:
  /// Reads the summary. `store` and the owner's key must outlive this.
  Parts(TickStore& store, const PartOwner& owner);
  Parts(const Parts&) = delete;
  Parts& operator=(const Parts&) = delete;

  const PartSummary& summary() const { return summary_; }
  const PartDirectory& directory() const { return directory_; }
  const OrderIndex& order() const { return order_; }
  /// The names of some listed parts from `*position` on, which is 0 at first and PartDirectory::kEnd at last.
  std::vector<std::string> names_from(uint64_t* position) const;

  RowPlace find(std::string_view name) const {
    return rows_.find(owner_.db, part_row_key(head_key_, owner_.kind, name));
  }
  /// See TickRows::empty_place().
  RowPlace empty_place(std::string_view name) const {
    return TickRows::empty_place(owner_.db, part_row_key(head_key_, owner_.kind, name));
  }
  /// The empty place of each change. Asks the processor for the cached parts there, all at once.
  std::vector<RowPlace> prefetch(std::span<const ElementChange> changes) const;
  /// The same for names, into the first of `places`. These may have been used before, and must be looked up.
  void prefetch(std::span<const std::string_view> names, std::span<RowPlace> places) const;
  /// The checked row at the place of a part; nullopt: there is none, or it is flushed.
  std::optional<RowView> row_at(const RowPlace& at) const { return row_at(store_, owner_, at); }
  /// row_at() for a caller that needs no summary.
  static std::optional<RowView> row_at(TickStore& store, const PartOwner& owner,
                                       const RowPlace& at);
  /// Of a row that isn't flushed.
  Life life(const RowView& part, std::string_view row_key) const;

  // --- changes: follow_head() first, save() last ---------------------------------------------------

  /// Takes the floor from the key's first row. Constant time if that kills all listed parts, or none.
  void follow_head();
  /// Several changes follow, `count` if known. Those of a list or stream reach the order index together, which is
  /// cheaper for neighbours; many of other kinds go into a ListingBatch. Until save() only write(),
  /// merge() and remove() may change the parts, and directory(), order() and names_from() must not be called.
  void gather_changes(size_t count = 0);
  /// Replaces the part at a known place by a well-formed, encoded row.
  void write(RowPlace& at, std::string_view name, std::string_view row);
  /// The same as write(), with the merge of both. False if that is what is there.
  bool merge(RowPlace& at, std::string_view name, std::string_view row);
  /// Removes it for good, as TickStore::remove_row().
  void remove(RowPlace& at, std::string_view name, HlcStamp up_to);
  /// Lists or unlists a part over which the watermark of expiry has moved.
  void relist(const RowPlace& at, std::string_view name);
  /// Gives `version` to some of the listed elements that are as old as `floor`. True: none is left.
  bool restamp_some(HlcStamp floor, Version version);
  void save();
  /// Tells the PartSweeper of the dead parts, if there are any. save() does that when their number changes.
  void save_sweep_record();

  /// Makes the records of all parts in the slot anew, from their rows. `only`: those of one owner.
  static void rebuild(TickStore& store, uint16_t slot, const PartOwner* only = nullptr);

 private:
  Version floor_wanted() const;
  void raise_floor(Version floor);
  void account(std::string_view name, std::string_view row_key,
               const std::optional<RowView>& before, const std::optional<RowView>& after);
  void note_listed(const RowView& part);
  void list(std::string_view name, const RowView& part);
  bool unlist(std::string_view name, const RowView& part);
  void reorder(std::string_view name, const RowView& before, const RowView& after);
  void unlist_all();
  void gather(OrderEntry entry, bool removes);
  void apply_gathered();
  bool is_restamped(std::string_view place) const;
  void load();

  TickStore& store_;
  TickRows& rows_ = store_.rows();
  const PartOwner owner_;
  const std::string head_key_;
  PartSummary summary_;
  PartSummary saved_;
  PartDirectory directory_{rows_, owner_, head_key_, summary_};
  OrderIndex order_{rows_, owner_, head_key_, summary_};
  bool gathers_ = false;
  bool gathered_removals_ = false;       // else they are new entries
  std::vector<OrderEntry> gathered_;     // `listed` counts them already
  std::unique_ptr<ListingBatch> batch_;  // null: names are listed one by one
};

/// Those from `first` to `last` that may have parts. Reads the disk.
std::vector<uint16_t> slots_with_parts(TickRows& rows, uint16_t first, uint16_t last);

/// Whether the slot has at most so many parts, dead ones too. Stops reading summaries when it has more.
bool has_at_most_parts(TickRows& rows, uint16_t slot, uint64_t most);

/// How far the expiry records of parts are drained.
ExpiryWatermark part_watermark(TickRows& rows);

/// Notes in a head that a part may have been purged. A node that still has the elements in one row then
/// makes no parts of them. False: the head says so already.
bool settle_spreading(CollectionHead* head);

/// Replaces the head of a spread collection, and keeps its version.
void rewrite_head(TickStore& store, const PartOwner& owner, const RowView& row,
                  CollectionHead head);

/// Tells the parts of that kind that the first row of their key has changed, or has been drained.
void follow_head(TickStore& store, std::string_view head_row_key, RowKind kind);

}  // namespace syntropy
