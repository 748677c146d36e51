// OrderedReader: the sorted set, list or stream at a key, by rank, whether it lies in one row or in parts.
//
// Reads that fail are handled as in CollectionReader.
//
// Thread safety: as the tick.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string_view>
#include <vector>

#include "storage/keyspace/large/parts.h"
#include "storage/types/collection_reader.h"
#include "storage/types/row_order.h"

namespace syntropy {

/// The ranks from `from` on, before `to`. The first element has rank 0.
struct RankRange {
  uint64_t from = 0;
  uint64_t to = 0;

  uint64_t size() const { return to > from ? to - from : 0; }
  /// Of these, `count` behind the first `offset`; `backwards`: counted from the end.
  RankRange part(uint64_t offset, uint64_t count, bool backwards = false) const;
  /// The same by Redis' indexes: both are included, and -1 is the last.
  RankRange between(int64_t start, int64_t stop, bool backwards = false) const;
};

class OrderedReader {
 public:
  /// Gets a member and its encoded score, or a place and its element, valid during the call. False stops
  /// the walk.
  using Visitor = std::function<bool(std::string_view name, std::string_view value)>;

  /// Reads the key, which must outlive this. Valid until the key is written or the command ends.
  OrderedReader(Tick& tick, uint16_t db, std::string_view key, RowKind kind);
  /// The same, of a checked first row that the caller has read.
  OrderedReader(Tick& tick, const StoredValue& value) : tick_(tick) { open(value); }

  /// The key holds something that isn't of that kind. Then there are no elements.
  bool is_other_type() const { return is_other_type_; }
  uint64_t size() const { return parts_ ? parts_->summary().listed : row_.size(); }
  /// Whether a name that no element has may still have a row.
  bool has_dead_parts() const { return parts_ && parts_->summary().rows != size(); }
  RankRange all() const { return {0, size()}; }

  /// The value of an element, valid until the command ends.
  std::optional<std::string_view> find(std::string_view name) const;
  /// How many elements sort below `key`: an encoded score and a member, or a place. O(log n) if
  /// the value is spread.
  uint64_t rank(std::string_view key) const;
  /// `ranks` lie within all().
  void walk(RankRange ranks, bool backwards, const Visitor& visit) const;
  std::vector<NamedValue> copy(RankRange ranks, bool backwards = false) const;
  /// The same without values, which it doesn't read.
  std::vector<std::string> names(RankRange ranks) const;
  void walk_names(RankRange ranks, const Visitor& visit) const;
  /// Of the last element of a stream; empty if there is none.
  std::string last_name() const;

 protected:
  /// Whether the elements lie in the key's first row. Their views are then valid until the command ends.
  bool is_in_row() const { return !parts_; }
  Tick& tick() const { return tick_; }

 private:
  void open(const StoredValue& value);
  void walk_index(RankRange ranks, bool backwards, bool with_values, const Visitor& visit) const;
  bool visit_part(std::string_view place, const Visitor& visit) const;

  Tick& tick_;
  PartOwner owner_;
  bool is_other_type_ = false;
  std::optional<Parts> parts_;  // if it is spread
  RowOrder row_;                // if it isn't
};

}  // namespace syntropy
