// HistoryWriter: writes a key's string with its history (storage/row/sites/history.h), at a linked site.
//
// Each object makes one write. Whatever else is at the key is replaced, with all that is older.
//
// Thread safety: as the tick, which holds the keyspace's lock exclusively.
#pragma once

#include <cstdint>
#include <string_view>

#include "storage/keyspace/tick_store.h"
#include "storage/row/sites/history.h"

namespace syntropy {

class HistoryWriter {
 public:
  /// `at`: the known place of the key's first row, which is no ghost. Both must outlive this.
  HistoryWriter(TickStore& store, RowPlace& at);

  // As in ValueHistory.
  void assign(std::string_view value, uint64_t expires_at_ms);
  void remove();
  void add(std::string_view delta);
  void set_expiry(uint64_t expires_at_ms);
  void let_lapse();

 private:
  void write();

  TickStore& store_;
  RowPlace& at_;
  const RowRef stored_;  // that `history_` points into
  const WriteTerms terms_;
  ValueHistory history_;
};

}  // namespace syntropy
