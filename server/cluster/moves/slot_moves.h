// SlotMoves: what commands ask of a node's moves of slots (server/cluster/moves/slot_mover.h).
//
// Thread safety: the loop's, but for what says otherwise.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "membership/base/node_id.h"
#include "storage/base/slot_ranges.h"
#include "storage/base/status.h"

namespace syntropy {

/// A move, as CLUSTER GETSLOTMIGRATIONS tells it. Times in Unix seconds.
struct SlotMigration {
  std::string name;  // 40 hexadecimal digits
  bool exports = false;
  SlotRanges slots;
  NodeId source;
  NodeId target;
  uint64_t created_s = 0;
  uint64_t updated_s = 0;
  uint64_t heard_s = 0;
  std::string state;  // success, failed and canceled are the ends
  std::string message;
  uint64_t rows = 0;    // moved so far
  uint64_t rounds = 0;  // of sending
  bool ended = false;
};

class SlotMoves {
 public:
  virtual ~SlotMoves() = default;

  /// CLUSTER MIGRATESLOTS: begins when those before it have ended. The caller has looked at what
  /// can be seen to be wrong.
  virtual void start(const SlotRanges& slots, const NodeId& target) = 0;
  /// CLUSTER CANCELSLOTMIGRATIONS: how many it has ended. Those that are given away go on.
  virtual size_t cancel() = 0;
  /// Any thread. The oldest first.
  virtual std::vector<SlotMigration> migrations() const = 0;
  /// Any thread. Slots of moves to other nodes that haven't ended.
  virtual SlotRanges leaving() const = 0;
  /// Slots whose rows are being received.
  virtual SlotRanges arriving() const = 0;

  /// CLUSTER SETSLOT MIGRATING: as start(), and the outcome is kept. kAlreadyExists: another move of the
  /// slot is under way. If an order for the same target is, nothing happens.
  virtual Status order(uint16_t slot, const NodeId& target) = 0;
  /// kIncomplete: the ordered move is under way. Any other outcome is returned only once. Nullopt: there
  /// is no order for the slot.
  virtual std::optional<Status> take_outcome(uint16_t slot) = 0;
  /// CLUSTER SETSLOT STABLE: drops the order, and ends its move unless the slot is given away.
  virtual void cancel_order(uint16_t slot) = 0;
  /// Calls `is_done` after each step of a move and at short intervals, until it returns true or the node
  /// stops. `is_done` may change the membership.
  virtual void watch(std::function<bool()> is_done) = 0;
};

}  // namespace syntropy
