// TickScan: the rows of one database in (slot, hash) order, as a tick sees them: the engine's, with
// the tick's uncommitted rows over them. It looks only into the slots in which the database may have
// what is wanted (space/database_slots.h).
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
#include "storage/keyspace/shared_state.h"
#include "storage/keyspace/space/database_slots.h"
#include "storage/row/row.h"

namespace syntropy {

class TickScan {
 public:
  using Content = DatabaseSlots::Content;

  /// Starts at the first row of the database whose encoded key is not below `lower`, and ends
  /// before `end_slot`. It may leave out flushed rows, and with kKeys all dead rows.
  TickScan(SharedState& shared, Overlay& overlay, uint16_t physical_db, const std::string& lower,
           Content wanted, uint16_t end_slot = kSlotCount);
  ~TickScan();
  TickScan(const TickScan&) = delete;
  TickScan& operator=(const TickScan&) = delete;

  bool valid() const { return !at_end_; }
  void next();
  const RowKeyView& key() const { return key_; }
  std::string_view row_key() const { return row_key_; }  // the same, encoded
  std::string_view value() const { return value_; }
  /// Not ok when the scan ended early because the store could not be read.
  Status status() const { return status_; }

 private:
  std::string next_stretch(uint16_t slot, uint16_t area) const;
  void seek_from_slot(uint32_t slot);
  void seek_stored(const std::string& position);
  bool may_be_key(std::string_view stored_value) const;
  void skip_other_databases();
  bool is_written_next() const;
  void skip_written();
  void find_current();

  const uint16_t db_;
  const uint16_t end_slot_;
  const std::string end_;
  DatabaseSlots::Walk walk_;
  const HlcStamp flushed_;     // committed, and read after the walk began
  const uint64_t drained_ms_;  // the expiry watermark, also read after the walk began
  std::unique_ptr<EngineIterator> stored_;
  const DatabaseSlots::Slots slots_;   // to look into
  DatabaseSlots::Slots without_keys_;  // those that stored_ has entered at their start, and no key yet
  uint32_t stored_slot_ = 0;           // where stored_ is; end_slot_ at its end
  uint32_t window_end_ = 0;            // the slot from which stored_ needs a new seek
  bool has_stored_ = false;            // stored_ is at a row of the database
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
