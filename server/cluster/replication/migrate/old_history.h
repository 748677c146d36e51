// The history of a member of version 1.x, after its first start on this version.
//
// The members of such a shard have built their indexes each in its own way, so no two of them may share a lineage.
// Each member keeps its old history, and replaces the first bytes of every id with random ones. The rest of an id
// still tells which old lineages two members had in common, and so whether one of them has a tail.
//
// The new log counts all of the old one as committed. The true commit point is in a meta record, until a primary
// erases the old records:
//
//   replication/committed := point stamp:varint?        (storage/base/log_point.h)
//
// Thread safety: any thread.
#pragma once

#include <cstdint>
#include <optional>

#include "server/cluster/replication/tail/tail_verdict.h"
#include "storage/base/random.h"
#include "storage/base/status.h"
#include "storage/engine/engine.h"
#include "storage/engine/lineage.h"

namespace syntropy {

/// What the meta records of version 1.x say about a member's log:
///
///   replication/history := history                                (storage/engine/lineage.h)
///   replication/offset  := offset:u64 (lineage:20 offset:u64)?    the second part: it owes rows up to that point
struct OldPosition {
  LogPosition position = {};  // its history is empty if there are no such records
  std::optional<uint64_t> owed_offset = {};
};

/// Errors are the engine's, or kCorruption.
Result<OldPosition> read_old_position(Engine& engine);

/// The lineages that the log has reached, under ids that no other store has. Terms and resets stay. It is never empty.
History rename_old_history(const LogPosition& old, Random& random);

/// judge_tail() for the replica with that engine, if its log shares no lineage with the primary's. Errors are those of
/// read_old_position().
Result<std::optional<TailFilter>> judge_unrelated_tail(Engine& engine, TailFacts own,
                                                       History primary);

}  // namespace syntropy
