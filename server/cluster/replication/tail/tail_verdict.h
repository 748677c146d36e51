// Whether a client may rely on a replica's *tail*, which is all that the replica has and its primary's log lacks.
//
// A tail is never merged. The replica truncates it, or installs a snapshot over it. But it first has the primary set
// the tail's writes aside (tail_keeper.h) if a client may have seen them acknowledged. That is so in these cases:
//
//   1. The replica knows that the tail was committed. The shard has *rolled back*.
//   2. The primary's history has a reset that the replica hasn't followed. The leader of a reset had no proof
//      that it held all committed writes.
//   3. The tail has no term. It is from a shard of version 1.x in merge mode, from a standalone store, from
//      another shard, or from a salvage.
//   4. A primary has answered a write of the tail's lineage early, before a majority had it.
//
// Mostly the replica's log names the rows that the tail has written, and all of those are set aside. Otherwise only a
// comparison finds them, among rows that the primary has changed since. Then a row is set aside only if it is *news*:
// it holds something that the primary has not replaced.
//
// Thread safety: values and pure functions.
#pragma once

#include <cstdint>
#include <optional>

#include "storage/engine/lineage.h"

namespace syntropy {

/// What a replica has stored about its own log.
struct TailFacts {
  LogPosition position = {};
  /// The log is committed up to this offset. 0: not known.
  uint64_t committed = 0;
  /// The last lineage in which a write was answered early. None: there was no such write.
  LineageId early_reply_lineage = {};
};

/// Which of the rows that a replica sends the primary sets aside, and how.
struct TailFilter {
  bool is_rollback = false;
  /// False: also a row that the primary has written again since.
  bool takes_only_news = true;
  /// False: the rows may be of another shard, so the primary's flushes say nothing about them.
  bool is_of_shard = true;

  bool operator==(const TailFilter&) const = default;
};

/// `common`: up to where the log of the primary with that history is the replica's; nullopt: they share no
/// lineage. Returns the filter for rows that a comparison finds, or nullopt if nothing of the tail can have been
/// acknowledged.
std::optional<TailFilter> judge_tail(const TailFacts& own, const History& primary,
                                     std::optional<uint64_t> common);

}  // namespace syntropy
