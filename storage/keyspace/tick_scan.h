// TickScan: the rows of one database in (slot, hash) order, as a tick sees them: the engine's, with
// the tick's uncommitted rows over them.
//
// Thread safety: one thread; the tick must not be written to while its scan lives.
#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "storage/base/slot.h"
#include "storage/base/status.h"
#include "storage/engine/engine.h"
#include "storage/keyspace/overlay.h"
#include "storage/row/row.h"

namespace syntropy {

class TickScan {
 public:
  /// Starts at the first row of the database whose encoded key is not below `lower`, and ends
  /// before `end_slot`.
  TickScan(Engine& engine, Overlay& overlay, uint16_t physical_db, const std::string& lower,
           uint16_t end_slot = kSlotCount);

  bool valid() const { return !at_end_; }
  void next();
  const RowKeyView& key() const { return key_; }
  std::string_view row_key() const { return row_key_; }  // the same, encoded
  std::string_view value() const { return value_; }
  /// Not ok when the scan ended early because the store could not be read.
  Status status() const { return status_; }

 private:
  std::string next_stretch(uint16_t slot, uint16_t area) const;
  void skip_other_databases();
  bool is_written_next() const;
  void skip_written();
  void find_current();

  const uint16_t db_;
  const std::string end_;
  std::unique_ptr<EngineIterator> stored_;
  const Overlay& overlay_;
  const Overlay::KeyOrder& order_;
  Overlay::KeyOrder::const_iterator written_;
  bool at_written_ = false;  // the current row is that of written_
  bool at_end_ = false;
  std::string_view row_key_;
  RowKeyView key_;
  std::string_view value_;
  Status status_;
};

}  // namespace syntropy
