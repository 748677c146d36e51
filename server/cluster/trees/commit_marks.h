// CommitMarks: what a commit tells the trees of every store that applies it, as its attachment kTrees
// (storage/engine/commit_log.h). It has all that a follower can't see in the commit's changes.
//
//   marks   := flags:u8 record* keys dropped kept                                  (little-endian)
//   flags   := KilledRows (0, 1 or 2), + 4 if dead rows are covered
//   record  := state:u8 (content:u32 check:u64)?     one for each change of a row or an index record, in order
//   state   := 1 if the new value is covered, + 2 if a mark follows, + 4 if that mark is unknown
//   keys    := n:varint (slot:u16 delta:varint)*n    by how much the slots' keys change in number; zigzag
//   dropped := n:varint (element:u64 check:u64)*n    RowChanges::dropped
//   kept    := n:varint (element:u64 check:u64)*n    RowChanges::kept
//
// A record is *owed* if its last change in the segment so far has left it covered: the trees still have to
// hash its value. A change carries the mark of the value that it replaces in two cases:
//
//   covered, not owed    It is the record's first change in the segment. The trees remove that mark.
//   owed, not covered    A flush or a drained expiry has dropped the value since, and the trees have removed its
//                        mark. But they will never hash that value now, so they add the mark.
//
// Thread safety: pure functions and values.
#pragma once

#include <cstdint>
#include <functional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "merkle/row_mark.h"
#include "storage/engine/engine.h"
#include "storage/keyspace/commit/row_changes.h"

namespace syntropy {

struct CommitMarks {
  struct Record {
    const CommitChange* change = nullptr;
    RowMark replaced = {};  // empty: the change carries no mark
    bool is_covered = false;
    bool is_unknown = false;  // it should carry one, but the writer had lost the value
  };

  KilledRows killed = KilledRows::kNone;
  bool dead_rows = false;
  std::vector<Record> records;
  std::vector<SlotKeys> keys;
  std::vector<RowMark> dropped;
  std::vector<RowMark> kept;
  uint64_t databases = 0;  // of `kept`, by database_bit()

  /// Replaces all by the attachment of a commit with these changes. False if it is ill-formed.
  bool decode(std::string_view bytes, std::span<const CommitChange> changes);
};

/// For a commit that no log shows. All values are hashed at once: the old ones are `dropped`, and the new ones
/// `kept`. It needs the keyspace's lock, held exclusively.
CommitMarks mark_unlogged_commit(const RowChanges& rows, bool dead_rows);

/// Appends the attachment. `rows` are those of the batch with these `changes`. `is_owed` is asked about the
/// numbers of keys that the segment has named before. It needs the keyspace's lock, held exclusively.
void encode_commit_marks(const RowChanges& rows, bool dead_rows,
                         std::span<const CommitChange> changes,
                         const std::function<bool(uint32_t number)>& is_owed, std::string* out);

}  // namespace syntropy
