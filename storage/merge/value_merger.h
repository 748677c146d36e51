// ValueMerger: what a tick does with the value of a store that may have another history. RowMerger
// can't serve there: it applies flushes, purges and what a row has seen to writes that the store never
// had, and it takes the rows of a value one by one.
//
//   the key has here    the image has          result
//   nothing             a value                the value
//   a value             the same one, changed  both changes: counters add up, pieces and registers join
//   a counter           a counter              the sum, if both began at an absent key; so with HyperLogLogs
//   a collection        one of the same kind   all elements of both; of one element, as in this table
//   a value             another value          the one that was changed last
//   anything            a deletion             what the deletion covers goes (KeyDeletion); and the reverse
//
// Invariants
//   1. An image is merged whole or not at all, so every commit leaves a value that can be read.
//   2. What is reported as taken is alive afterwards, whatever was flushed or purged here. A row that
//      is too old for that gets a copy version (storage/merge/copy_version.h).
//   3. At a site each new row wins the merge with the row that it replaces, so other sites
//      end with the same rows.
//   4. After A has merged B's image and B has merged A's, their digests are equal.
//
// Thread safety: as the tick.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "storage/merge/value_image.h"

namespace syntropy {

/// Numbers are part of the protocol of repairs.
enum class ValueChange : uint8_t {
  kNone = 0,
  kTaken = 1,       // something of the image has arrived
  kDeleted = 2,     // the key is gone
  kNoDatabase = 3,  // the store has too few databases for it
};

/// Gives the stamps of one tick's copy versions. They share a stamp, so the clock doesn't run ahead.
class CopyStamps {
 public:
  explicit CopyStamps(TickStore& store) : store_(store) {}
  /// Above `floor`, and above all that was written before the tick.
  HlcStamp above(HlcStamp floor);

 private:
  TickStore& store_;
  HlcStamp stamp_ = 0;  // 0: none was given yet
};

/// Of two live rows that are no collections, and have their original versions: the encoded row that
/// replaces `ours`. Nullopt: `ours` stays.
std::optional<std::string> newer_value(const RowView& ours, const RowView& theirs);

class ValueMerger {
 public:
  /// The tick has begun to write, may read the disk, and must outlive this.
  explicit ValueMerger(Tick& tick) : store_(tick.store_to_write()), stamps_(store_) {}

  /// Errors, after which the tick must not be committed: kCorruption (the image is ill-formed), or
  /// what reading the store met.
  Result<ValueChange> merge(const ValueImage& image);

 private:
  ValueChange merge_checked(StoredKey& ours, const ValueImage& image);
  ValueChange merge_deletion(StoredKey& ours, const ValueImage& image);
  ValueChange write_single_row(StoredKey& ours, const RowView& row);
  ValueChange replace_string(StoredKey& ours, const ValueImage& image, const RowView& theirs);
  ValueChange join_strings(StoredKey& ours, const ValueImage& image, const RowView& theirs);

  TickStore& store_;
  CopyStamps stamps_;
};

}  // namespace syntropy
