// OrderedValue: what List and SortedSet share: a reader of the key, and ways to remove elements.
//
// After a change the object must not be used any more. The key holds that type or nothing when it is changed.
//
// Thread safety: as the tick.
#pragma once

#include <functional>
#include <span>
#include <string>
#include <vector>

#include "storage/types/element_writer.h"
#include "storage/types/ordered_reader.h"

namespace syntropy {

class OrderedValue : public OrderedReader {
 public:
  OrderedValue(Tick& tick, uint16_t db, std::string_view key, RowKind kind)
      : OrderedReader(tick, db, key, kind), db_(db), key_(key), kind_(kind) {}

  std::string_view key() const { return key_; }

  /// Removes at most `count` from the beginning, or from the end, and returns them in that order.
  std::vector<NamedValue> pop(uint64_t count, bool from_end);
  /// The same, but shows them to `visit`. The one for which that returns false is the last.
  void pop_while(uint64_t count, bool from_end, const Visitor& visit);
  /// The ranges ascend, and don't overlap.
  void remove(std::span<const RankRange> ranks) { remove_ranks(tick(), target(), *this, ranks); }
  /// Removes those at `ranks` whose name is chosen, and returns how many.
  uint64_t remove_if(RankRange ranks, const std::function<bool(std::string_view name)>& is_chosen);

 protected:
  void change(std::span<ElementChange> changes);
  uint16_t db() const { return db_; }
  ElementWriter::Target target() const { return {db_, key_, kind_}; }

 private:
  const uint16_t db_;
  const std::string_view key_;
  const RowKind kind_;
};

}  // namespace syntropy
