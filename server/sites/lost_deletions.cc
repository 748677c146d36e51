#include "server/sites/lost_deletions.h"

#include <algorithm>
#include <optional>
#include <string>
#include <string_view>

#include "server/cluster/trees/tree_verifier.h"
#include "server/system/logger.h"

namespace syntropy {
namespace {

constexpr std::string_view kDeletionsRecord = "site/deletions";

// Returns whether a leaf of these slots differed from its rows.
Result<bool> rebuild_if_wrong(RowTrees& trees, const SlotRange& range) {
  const Result<TreeVerdict> verdict = TreeVerifier(trees).verify(range);
  // Stale slots are rebuilt anyway.
  const bool is_stale = verdict.status().is(StatusCode::kUnavailable);
  if (!verdict.ok() && !is_stale) return verdict.status();
  if (!is_stale && verdict->wrong_leaves.empty()) return false;
  // This fails at a damaged file, so the trees keep what they know of its rows.
  const Status rebuilt = trees.read_slots(range);
  return rebuilt.ok() ? Result<bool>(!is_stale) : rebuilt;
}

}  // namespace

Result<DeletionState> read_deletion_state(Engine& engine) {
  const Result<std::optional<std::string>> record = engine.get_own(kDeletionsRecord);
  if (!record.ok()) return record.status();
  if (!*record) return DeletionState::kUnchecked;
  const std::string& bytes = **record;
  if (bytes.size() != 1 || static_cast<uint8_t>(bytes[0]) > uint8_t(DeletionState::kKept))
    return Status::corruption("the record site/deletions is ill-formed");
  return static_cast<DeletionState>(bytes[0]);
}

Status write_deletion_state(Engine& engine, DeletionState state) {
  // The state speaks of the rows, so they are durable first.
  const Status synced = engine.sync();
  if (!synced.ok()) return synced;
  return engine.put_own(kDeletionsRecord, std::string(1, static_cast<char>(state)));
}

Result<DeletionState> check_deletions(RowTrees& trees) {
  constexpr unsigned kSlotsPerStep = 256;
  Engine& engine = trees.keyspace().engine();
  Result<DeletionState> stored = read_deletion_state(engine);
  if (!stored.ok() || *stored != DeletionState::kUnchecked) return stored;
  logger().info("sites: an older version has run this site, so its rows are checked once");
  DeletionState state = DeletionState::kMaybeLost;
  for (unsigned first = 0; first < kSlotCount; first += kSlotsPerStep) {
    const Result<bool> was_wrong = rebuild_if_wrong(
        trees, {static_cast<uint16_t>(first), static_cast<uint16_t>(first + kSlotsPerStep - 1)});
    if (!was_wrong.ok()) return was_wrong.status();
    if (*was_wrong) state = DeletionState::kLost;
  }
  // The trees of an older version have been replaced, but their count of rows is known.
  if (trees.stats().rows < trees.rows_of_old_trees().value_or(0)) state = DeletionState::kLost;
  // The trees come first, because no later start checks them again.
  Status done = trees.save();
  if (done.ok()) done = write_deletion_state(engine, state);
  return done.ok() ? Result<DeletionState>(state) : done;
}

bool has_compared_with_all(const SiteReport& report) {
  const auto is_settled = [](const PeerReport& peer) {
    return peer.comparisons != 0 || peer.condition == PeerCondition::kInvited ||
           peer.condition == PeerCondition::kRetired || peer.condition == PeerCondition::kUnshared;
  };
  // A report without slots is from before the links have started.
  return report.slots != 0 && std::ranges::all_of(report.peers, is_settled);
}

}  // namespace syntropy
