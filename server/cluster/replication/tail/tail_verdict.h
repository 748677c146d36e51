// TailVerdict: what a replica does with its *tail*, which is all that it has and its primary's log lacks:
// the end of its own log, and the rows that it owes (storage/engine/lineage.h).
//
// A tail is never merged. The replica discards it. But it first has the primary set the tail's writes aside
// (tail_exchange.h) if a client may have seen them acknowledged. The first rule that applies decides:
//
//   1. The replica knows that the tail was committed (known_commit.h). The shard has *rolled back*.
//   2. The primary's history has a reset that the replica hasn't followed. The leader of a reset had no proof
//      that it held all committed writes.
//   3. The tail has no term. It is from a shard of version 1.x in merge mode, from a standalone store or from
//      another shard.
//   4. This node has answered a write of the tail early, before a majority had it.
//   5. The replica was salvaged, and so may have forgotten that the tail was committed.
//
// The log doesn't outlast a restart, so stamps tell which rows the tail has written: those above its *floor*.
// Any other row that differs is mostly one that the primary has changed since. Such a row is set aside only if
// it is *news*: it holds something that the primary has neither replaced nor deleted.
//
// Thread safety: values and pure functions.
#pragma once

#include <cstdint>
#include <optional>

#include "storage/base/hlc.h"
#include "storage/base/log_point.h"
#include "storage/engine/lineage.h"

namespace syntropy {

/// What a replica has stored about its own log.
struct TailFacts {
  LogPosition position;
  /// The log is committed up to this offset. 0: not known.
  uint64_t committed = 0;
  /// The writes beyond `committed` have greater stamps. 0: not known.
  HlcStamp committed_stamp = 0;
  /// The last lineage in which this node has answered a write early. None: it never has.
  LineageId early_reply_lineage = {};
  /// The log up to this offset holds entries that this node has set aside for another one, and reported as
  /// stored. That is an early reply too. 0: there are none.
  uint64_t entries_end = 0;
  bool is_salvaged = false;
};

/// What a primary shares with a replica, and so which of its own deletions can have taken a row of the replica.
/// The numbers are sent.
enum class SharedPast : uint8_t {
  kNothing = 0,  // the rows may be of another shard: only a later version replaces them
  kShard = 1,    // so does a flush
  kLog =
      2,  // the primary has had the older rows, so it has deleted those that it lacks below its watermark
};

/// Which of a replica's differing rows the primary sets aside, and how.
struct TailFilter {
  /// The floor of a tail of which only news are set aside.
  static constexpr HlcStamp kOnlyNews = UINT64_MAX;

  bool is_rollback = false;
  /// A row with a greater stamp is set aside even if the primary has written it again since.
  HlcStamp floor = kOnlyNews;
  SharedPast past = SharedPast::kShard;

  bool operator==(const TailFilter&) const = default;
};

struct TailVerdict {
  TailFilter filter;
  /// The replica sends only rows with a greater stamp.
  HlcStamp sends_above = 0;
};

/// `common`: up to where the log of the primary with that history is the replica's; nullopt: they share no
/// lineage. Returns nullopt if nothing of the tail can have been acknowledged.
std::optional<TailVerdict> judge_tail(const TailFacts& own, const History& primary,
                                      std::optional<uint64_t> common);

}  // namespace syntropy
