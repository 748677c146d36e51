// The primary's side of a tail exchange (tail_exchange.h): it sets aside the rows that a replica sends, as far
// as they pass the replica's TailFilter.
//
// The messages stand beside those of merkle/reconcile_message.h:
//
//   request := 84 is_rollback:u8 past:u8 floor:u64 rows removals:rows flushes:rest     (little-endian)
//   reply   := 84 message:rest         empty: the rows are set aside and synced; else the error
//   rows    := as in storage/merge/set_aside.h
//
// Thread safety: keep_tail() on the lane of changes; the rest are pure functions.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "server/cluster/replication/tail/tail_verdict.h"
#include "storage/base/status.h"
#include "storage/keyspace/keyspace.h"
#include "storage/merge/set_aside.h"

namespace syntropy {

/// One request. It becomes one entry at most, beside the entries that it holds itself.
struct TailBatch {
  TailFilter filter;
  std::vector<EncodedRow> rows = {};
  /// A tombstone for each element that the replica lacks in a collection that its tail has written. A removal
  /// leaves no row, so only the primary can tell a removed element from one that it has added since.
  std::vector<EncodedRow> removals = {};
  /// The replica's, as StoreMarks::flushes. A flush that the primary lacks becomes an entry without rows.
  std::string flushes = {};
};

std::string encode_tail_request(const TailBatch& batch);
bool is_tail_request(std::string_view request);

/// Writes the entries for such a request, and doesn't sync. Returns false if the keyspace lacks nothing of it.
/// kCorruption: the request is ill-formed. Other errors are those of write_set_aside().
Result<bool> write_tail_batch(Keyspace& keyspace, std::string_view request);

/// Answers such a request. The keyspace is the primary's.
std::string keep_tail(Keyspace& keyspace, std::string_view request);

/// kUnavailable: the primary can't set the rows aside now. kCorruption: that is no such reply.
Status read_tail_reply(std::string_view reply);

}  // namespace syntropy
