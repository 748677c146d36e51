#include "server/cluster/replication/tail/tail_verdict.h"

#include <algorithm>
#include <cassert>
#include <ranges>

#include "membership/shard/lineage_mark.h"
#include "server/cluster/replication/term_lineage.h"

namespace syntropy {
namespace {

// Rule 1. A primary's history begins above offset 0 if it has dropped older lineages, and the primary has had
// the log up to there. The offsets of a log without a term are no shard's.
bool is_rolled_back(const TailFacts& own, const History& primary, std::optional<uint64_t> common) {
  return term_of(own.position) != 0 && own.committed > common.value_or(primary.front().start);
}

// Rule 2.
bool has_missed_reset(const LogPosition& own, const History& primary) {
  for (const Lineage& lineage : std::views::reverse(primary)) {
    if (std::ranges::contains(own.history, lineage.id, &Lineage::id)) return false;
    if (is_reset(lineage.id)) return true;
  }
  return false;
}

// Rules 3 and 4.
bool has_unconfirmed_lineage(const TailFacts& own, std::optional<uint64_t> common) {
  return std::ranges::any_of(own.position.history, [&](const Lineage& lineage) {
    // A lineage without bytes counts if the logs share nothing: a store's first rows may be older than its log.
    const bool is_in_tail =
        !common || own.position.contains({lineage.id, std::max(*common, lineage.start) + 1});
    return is_in_tail && (term_of(lineage.id) == 0 || lineage.id == own.early_reply_lineage);
  });
}

}  // namespace

std::optional<TailFilter> judge_tail(const TailFacts& own, const History& primary,
                                     std::optional<uint64_t> common) {
  assert(!primary.empty());
  // Every row that differs may be a lost one.
  if (is_rolled_back(own, primary, common))
    return TailFilter{.is_rollback = true, .takes_only_news = false};
  if (!has_missed_reset(own.position, primary) && !has_unconfirmed_lineage(own, common))
    return std::nullopt;

  const bool is_of_shard = common || term_of(own.position) != 0;
  // Without writes of its own the replica is merely behind, and a row that was written again is no loss.
  const bool has_own_writes = common && *common < own.position.offset;
  // Unless the leader of a reset has dropped its history: it may have written a row without having had it.
  const bool may_be_overwritten_unseen = !common && is_of_shard && is_reset(primary.front().id);
  return TailFilter{.takes_only_news = !has_own_writes && !may_be_overwritten_unseen,
                    .is_of_shard = is_of_shard};
}

}  // namespace syntropy
