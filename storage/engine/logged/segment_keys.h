// SegmentKeys: the keys that one segment of the log has named so far, with their values. A replay
// applies the segment's commits to it, and then moves the outcome into the dirty set.
//
// It keeps nothing of a commit but the values, and changes these in place. So its memory follows the
// keys, and not the length of the segment.
//
// Thread safety: one thread.
#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

#include "storage/base/row_block.h"
#include "storage/engine/logged/dirty_table.h"
#include "storage/engine/wal/log_format.h"

namespace syntropy {

class SegmentKeys {
 public:
  /// `changes`: those of a commit (log_format.h). False if they are ill-formed; a part of them may
  /// have been applied then.
  bool apply(std::string_view changes);
  /// Gives each key its value in the table, as of the commit `sequence`. Leaves no key here.
  /// False if a patch chain is ill-formed.
  bool move_to(DirtyTable& table, uint64_t sequence);

 private:
  struct Key {
    RowRef row;  // nobody else holds it; of an erased key it has no value
    bool is_erased = false;
    bool is_chain = false;
  };
  // Points into the commit.
  struct Change {
    ChangeKind kind = ChangeKind::kPut;
    uint64_t number = 0;  // of a named key
    std::string_view key = {};
    std::string_view value = {};
    size_t first_splice = 0;  // of a patch, in splices_
    size_t end_splice = 0;
  };

  bool decode(ByteReader* reader);
  bool apply(const Change& change);
  const Key* named_by(size_t change) const;

  std::vector<Key> keys_;  // by their numbers
  // Of the commit that is being applied.
  std::vector<Change> changes_;
  std::vector<Splice> splices_;
};

}  // namespace syntropy
