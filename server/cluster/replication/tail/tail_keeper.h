// The primary's side of a tail (tail_verdict.h): it sets aside the rows that a replica sends, as far as they pass the
// replica's TailFilter.
//
//   batch   := is_rollback:u8 takes_only_news:u8 is_of_shard:u8 rows removals:rows flushes     (little-endian)
//   rows    := as in storage/merge/set_aside.h
//   flushes := stamp:u64*                                                                      to the end
//
// Thread safety: write_tail_batch() on the lane of changes; the rest are pure functions.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "server/cluster/replication/tail/tail_verdict.h"
#include "storage/base/hlc.h"
#include "storage/base/status.h"
#include "storage/keyspace/keyspace.h"
#include "storage/merge/set_aside.h"

namespace syntropy {

/// It becomes one entry at most, beside the entries that it holds itself.
struct TailBatch {
  TailFilter filter;
  std::vector<EncodedRow> rows = {};
  /// A tombstone for each element that the replica lacks in a collection that its tail has written. A removal
  /// leaves no row, so only the primary can tell a removed element from one that it has added since.
  std::vector<EncodedRow> removals = {};
  /// The replica's, by physical database. A flush that the primary lacks becomes an entry without rows.
  std::vector<HlcStamp> flush_stamps = {};
};

std::string encode_tail_batch(const TailBatch& batch);

/// Writes the entries for such a batch into the primary's keyspace, unless that lacks nothing of it. It doesn't sync.
/// kCorruption: the batch is ill-formed. Other errors are those of write_set_aside().
Status write_tail_batch(Keyspace& keyspace, std::string_view bytes);

}  // namespace syntropy
