// ValueImage: what a repair reads of one key, to compare it with another store's or to merge it there
// (storage/merge/value_merger.h).
//
// An image has what clients see, with the versions of its writes, and the deletions that clients made
// of this very key. It has nothing that holds only within the store's own history: no flush, no purge
// watermark, nothing that has expired. Its database is the one that clients select, whatever SWAPDB
// has done.
//
// Thread safety: values; the functions as the tick.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "storage/keyspace/large/parts.h"
#include "storage/keyspace/tick.h"

namespace syntropy {

/// A client has deleted the key, or replaced its whole value.
struct KeyDeletion {
  HlcStamp up_to = 0;  // 0: no deletion is known
  /// True: it is a tombstone of a site, which holds against every older write. False: it
  /// holds only against what `writer` and `node` wrote, because they certainly knew their own writes.
  bool is_general = false;
  WriterId writer = 0;  // of the deletion
  WriterId node = 0;    // the present writer id of the store that has the deletion

  /// `row` has its original versions (storage/merge/copy_version.h).
  bool covers(const RowView& row) const;
};

struct ValueQuery {
  uint16_t db = 0;  // as clients select it, or kLibraryDb
  std::string key;
  /// Only these parts of a large value, by their subkeys. Nullopt: all of them.
  std::optional<std::vector<std::string>> subkeys = {};
  uint64_t cursor = 0;  // ValueImage::next of the previous page; 0: the first page
  /// A collection with more elements comes in several pages, because writers wait while a page is
  /// merged. A string is never split.
  uint64_t max_elements = 250'000;
};

struct ValueImage {
  struct Element {
    std::string name;
    std::string row;  // encoded
  };

  uint16_t db = 0;
  std::string key;
  /// The encoded first row; that of a collection has no elements. Empty: the key has no value.
  std::string first;
  bool is_live = false;    // clients see the key; a collection may have only tombstones
  bool is_broken = false;  // a long string that lacks pieces; the image has nothing of it
  /// It has only the parts that were asked for, so it can only add to a value of its kind.
  bool is_partial = false;
  KeyDeletion deletion;
  std::vector<Element> elements;  // or pieces; tombstones only from a site
  uint64_t next = 0;              // the cursor of the next page; 0: this is the last page
  /// Sums up what is alive, with its original stamps. The digests of a value's pages add up.
  uint64_t digest = 0;
};

/// Reads the disk. A database that the store doesn't have is empty. Errors are the engine's, or
/// kCorruption. The tick is between two commands, and holds no lock.
Result<ValueImage> read_image(Tick& tick, const ValueQuery& query, uint64_t now_ms);

/// Whether it is a counter or joinable row that began at an absent key. Its version then tells only of
/// the flushes and purges of its store (TickStore::origin_version()).
inline bool is_sum_from_nothing(const RowView& row) {
  return row.version.writer == 0 && accumulates(row.kind);
}

/// Of a checked row that has its original versions. Writers are left out: copies have lost them.
uint64_t digest_of_row(const RowView& row);

/// A key as a repair finds it in its own store. If a read fails, the tick's error() says so.
class StoredKey {
 public:
  /// `store` and `key` outlive this.
  StoredKey(TickStore& store, uint16_t physical_db, std::string_view key);
  StoredKey(const StoredKey&) = delete;
  StoredKey& operator=(const StoredKey&) = delete;

  RowPlace& place() { return place_; }
  PartOwner owner(RowKind kind) const { return {place_.db, key_, kind}; }
  /// The first row as it was at construction, in whatever state. Nullopt: there was none.
  const std::optional<RowView>& stored() const { return stored_; }
  /// That row, if it is alive, or a collection whose elements were removed one by one.
  const std::optional<RowView>& value() const { return value_; }
  bool is_live() const { return is_live_; }
  bool is_broken() const { return is_broken_; }
  const KeyDeletion& deletion() const { return deletion_; }

  /// Whether an element of value() is alive, or a tombstone that the store keeps for other sites.
  bool counts(const RowView& element) const;
  /// The encoded part of value() with that name, if it counts.
  std::optional<std::string> part(const Parts& parts, std::string_view name) const;

 private:
  void find_deletion();

  TickStore& store_;
  const std::string_view key_;
  RowPlace place_;
  RowRef first_row_;  // keeps the bytes of stored_, also when the place is written
  std::optional<RowView> stored_;
  std::optional<RowView> value_;
  bool is_live_ = false;
  bool is_broken_ = false;
  KeyDeletion deletion_;
};

/// Shows the first row key of each long string in the slots that lacks pieces, and so can't be read.
/// Reads all first rows of the engine and snapshot that `coverage` names. Errors are the engine's.
Status find_broken_strings(const RowCoverage& coverage, uint16_t first_slot, uint16_t last_slot,
                           const std::function<void(std::string_view row_key)>& found);

}  // namespace syntropy
