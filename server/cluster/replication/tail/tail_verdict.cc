#include "server/cluster/replication/tail/tail_verdict.h"

#include <algorithm>
#include <cassert>
#include <ranges>

#include "membership/shard/lineage_mark.h"
#include "storage/migrate/merging_lineage.h"

namespace syntropy {
namespace {

// Rule 1. A primary's history begins above offset 0 if it has dropped older lineages, and the primary has had
// the log up to there.
bool is_rolled_back(const TailFacts& own, const History& primary, std::optional<uint64_t> common) {
  return own.committed > common.value_or(primary.front().start);
}

// Rule 2.
bool has_missed_reset(const LogPosition& own, const History& primary) {
  for (const Lineage& lineage : std::views::reverse(primary)) {
    const bool is_known = std::ranges::contains(own.history, lineage.id, &Lineage::id) ||
                          (own.owed && own.owed->lineage == lineage.id);
    if (is_known) return false;
    if (is_reset(lineage.id)) return true;
  }
  return false;
}

// Rules 3 and 4, for the log.
bool has_unconfirmed_lineage(const TailFacts& own, std::optional<uint64_t> common) {
  return std::ranges::any_of(own.position.history, [&](const Lineage& lineage) {
    // A lineage without bytes counts if the logs share nothing: a store's first rows may be older than its log.
    const bool is_in_tail =
        !common || own.position.contains({lineage.id, std::max(*common, lineage.start) + 1});
    return is_in_tail && (term_of(lineage.id) == 0 || lineage.id == own.early_reply_lineage);
  });
}

// The greatest stamp that is known to be below all writes beyond `common`. 0: none is.
HlcStamp floor_of_tail(const TailFacts& own, const History& primary, uint64_t common) {
  HlcStamp floor = own.committed_stamp;
  for (const Lineage& lineage : own.position.history) {
    if (lineage.start <= common)
      floor = std::max(floor, stamps_of_merging_lineage(lineage.id).own_floor);
  }
  for (const Lineage& lineage : primary) {
    if (lineage.start == common)
      floor = std::max(floor, stamps_of_merging_lineage(lineage.id).former_floor);
  }
  return floor;
}

}  // namespace

std::optional<TailVerdict> judge_tail(const TailFacts& own, const History& primary,
                                      std::optional<uint64_t> common) {
  assert(!primary.empty());
  // The replica doesn't know its stamp at the common point, so every row that differs may be a lost one.
  if (is_rolled_back(own, primary, common))
    return TailVerdict{.filter = {.is_rollback = true, .floor = 0}};

  const std::optional<LogPoint>& owed = own.position.owed;
  const bool may_be_acknowledged =
      has_missed_reset(own.position, primary) || has_unconfirmed_lineage(own, common) ||
      (owed && term_of(owed->lineage) == 0) || own.entries_end > common.value_or(0);
  if (may_be_acknowledged) {
    TailVerdict verdict;
    if (common) verdict.filter.past = SharedPast::kLog;
    if (own.position.history.empty() && !(owed && owed->lineage))
      verdict.filter.past = SharedPast::kNothing;
    // Without writes of its own the replica is merely behind, and a row that was written again is no loss.
    const bool has_own_writes = common && *common < own.position.offset;
    if (has_own_writes) verdict.filter.floor = floor_of_tail(own, primary, *common);
    // Unless the leader of a reset has dropped its history: it may have written a row without having had it.
    if (!common && !own.position.history.empty() && is_reset(primary.front().id))
      verdict.filter.floor = 0;
    return verdict;
  }

  // The older rows that differ are stale, or the salvage has brought them back.
  if (own.is_salvaged && own.committed_stamp != 0)
    return TailVerdict{.filter = {}, .sends_above = own.committed_stamp};
  return std::nullopt;
}

}  // namespace syntropy
