// OutgoingRows: reads the rows of slots that leave this store, as batches (row_batch.h), in rounds.
//
//   1. The first round *walks*: it sends all rows of the slots, from a snapshot.
//   2. Each later round takes a new snapshot, and sends the positions that have changed since the last one.
//   3. If many changes gather during the walk, they are sent in between. The walk then goes on in the new
//      snapshot, for at least as many rows, so that it ends.
//   4. A flush names no rows, so the walk begins again after one.
//
// A store that keeps tombstones sends its dead rows too. Any other store sends only live ones: its compaction
// drops dead first rows without a commit, and the target could not tell that their parts are dead.
//
// Invariant: a store that has taken all batches up to the end of a round has the rows of that round's last
// snapshot.
//
// Thread safety: one thread at a time, which may wait for the disk. So may the destructor.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <string>
#include <string_view>
#include <unordered_map>

#include "storage/base/slot_ranges.h"
#include "storage/base/status.h"
#include "storage/keyspace/commit/row_changes.h"
#include "storage/merge/moves/changed_positions.h"
#include "storage/merge/moves/outgoing_batch.h"
#include "storage/merge/moves/row_batch.h"
#include "storage/row/part.h"

namespace syntropy {

class Keyspace;

class OutgoingRows {
 public:
  struct Terms {
    SlotRanges slots;
    /// The target's newest flush. No live row may be that old (restamp.h).
    HlcStamp floor = 0;
    /// The target has keys of its own in these slots, and keeps them. Only live keys are sent.
    bool is_reunion = false;
    BatchLimits limits = {};
  };

  /// `keyspace` must outlive this, and its engine must have a log.
  OutgoingRows(Keyspace& keyspace, Terms terms);
  ~OutgoingRows();
  OutgoingRows(const OutgoingRows&) = delete;
  OutgoingRows& operator=(const OutgoingRows&) = delete;

  /// The next batch. After one that ends a round, it begins the next round. kUnavailable: a live row is as
  /// old as the floor. Other errors are the engine's. After an error, the object is of no use.
  Result<OutgoingBatch> next();

 private:
  /// What the parts of one value depend on.
  struct Owner {
    Version floor;             // parts up to this version are dead
    bool is_live_key = false;  // clients see the value
  };

  Status take_snapshot();
  void note_site_rows();
  Status fill(std::deque<PositionRange>* ranges, RowBatchBuilder* builder, OutgoingBatch* batch);
  Result<bool> is_sent(std::string_view row_key, std::string_view value);
  Result<bool> is_part_sent(const RowKeyView& key, const RowView& part);
  bool is_current(const RowView& row, std::string_view row_key, uint16_t db) const;
  Result<Owner> find_owner(const PartOwner& owner);
  bool sends_dead_rows() const { return frozen_.coverage.dead_rows && !terms_.is_reunion; }

  Keyspace& keyspace_;
  const Terms terms_;
  ChangedPositions changed_;
  bool is_listening_ = false;

  FrozenRows frozen_;    // has no snapshot between two rounds
  uint64_t now_ms_ = 0;  // rows that have expired by then are dead
  std::string site_list_;
  std::string site_marks_;
  bool has_sent_snapshot_ = false;  // a batch has had ranges of it

  std::deque<PositionRange> unwalked_;
  std::deque<PositionRange> changes_;  // that the snapshot has, and the walk has passed
  size_t read_rows_ = 0;               // for the batch that is being filled
  size_t walk_debt_ = 0;               // rows to walk before changes are sent in between again

  std::unordered_map<std::string, Owner> owners_;  // of the snapshot, by the key of the summary
  size_t owner_bytes_ = 0;
};

}  // namespace syntropy
