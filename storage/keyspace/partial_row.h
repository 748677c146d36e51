// PartialRow: a long string or collection that the tick has changed by a partial block (overlay.h).
//
// Applications often follow a write with EXPIRE. To read the row then would copy all of it. But the
// block's first splice has the row's head, and a new expiry changes nothing else. So this class replaces
// that splice. It is a fast path: without it, the row is copied and gets the same bytes.
//
// Thread safety: as the tick, which holds the lock exclusively.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "storage/keyspace/tick_store.h"

namespace syntropy {

class PartialRow {
 public:
  /// The key's first row, in a client's database. nullopt: it is not such a row, or not alive. Valid
  /// until the tick reads or writes the key. `store` must outlive the result.
  static std::optional<PartialRow> find(TickStore& store, uint16_t db, std::string_view key);

  /// A kString or a collection whose payload is cut short. It has all but the bytes or the elements.
  const RowView& beginning() const { return beginning_; }
  /// It has no row.
  const RowPlace& place() const { return place_; }

  /// Writes the row with these bytes in place of the encoded beginning(). They keep the elements as
  /// they are.
  void replace_beginning(std::string_view bytes);

 private:
  PartialRow(TickStore& store, RowPlace place, const RowBlock& block, const RowView& beginning);

  TickStore& store_;
  RowPlace place_;
  const RowBlock& block_;
  RowView beginning_;
};

}  // namespace syntropy
