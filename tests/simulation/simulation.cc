#include "tests/simulation/simulation.h"

#include <algorithm>
#include <format>
#include <map>
#include <utility>

#include "server/cluster/trees/reconcile_conversation.h"
#include "server/cluster/trees/tree_verifier.h"
#include "storage/base/slot.h"
#include "storage/keyspace/large/part_check.h"
#include "storage/keyspace/spool/spool_table.h"
#include "storage/row/local_keys.h"

namespace syntropy::testing {
namespace {

constexpr TimeMs kSetUpMs = 60'000;
constexpr TimeMs kRestMs = 30'000;
constexpr TimeMs kLookMs = 20;
constexpr TimeMs kFaultLookMs = 10;  // no fault is shorter
constexpr TimeMs kNoticeMs = 100;    // until a node's timer has run

// Without the dead ones: each store's compaction is rid of those in its own time.
std::map<std::string, std::string> rows_of(SimNode& node) {
  const RowCoverage coverage = node.keyspace().coverage();
  std::map<std::string, std::string> rows;
  const auto at = node.engine().iterate({}, kRowKeysEnd, nullptr);
  for (at->seek({}); at->valid(); at->next()) {
    const Result<RowView> row = decode_row(at->value());
    const auto key = decode_row_key(at->key());
    if (!row.ok() || !key.ok() || coverage.covers(*key, *row, at->key()))
      rows.emplace(at->key(), at->value());
  }
  return rows;
}

// All that is no row: counts, indexes and spools. Without the engine's own, and those that a flush has made void.
std::map<std::string, std::string> records_of(SimNode& node) {
  const RowCoverage coverage = node.keyspace().coverage();
  PurgePolicy flushes(PurgePolicy::Mode::kNever);
  for (size_t db = 0; db < coverage.flush_stamps.size(); ++db)
    flushes.set_flush_stamp(static_cast<uint16_t>(db), coverage.flush_stamps[db]);
  std::map<std::string, std::string> records;
  const auto at = node.engine().iterate(kLocalKeysBegin, {}, nullptr);
  for (at->seek(kLocalKeysBegin); at->valid(); at->next()) {
    if (!is_engine_record(at->key()) && !flushes.may_drop(at->key(), at->value()))
      records.emplace(at->key(), at->value());
  }
  return records;
}

// The key of the first record in which they differ.
std::string first_difference(const std::map<std::string, std::string>& a,
                             const std::map<std::string, std::string>& b) {
  const auto [in_a, in_b] = std::ranges::mismatch(a, b);
  const bool is_a = in_b == b.end() || (in_a != a.end() && in_a->first < in_b->first);
  const std::string& key = (is_a ? in_a : in_b)->first;
  if (is_row_key(key)) return std::string(decode_row_key(key)->key);
  std::string text;
  for (const char byte : key) {
    const auto code = static_cast<uint8_t>(byte);
    text += code > ' ' && code <= '~' ? std::string(1, byte) : std::format("\\x{:02x}", code);
  }
  return text;
}

SlotRange share(size_t index, size_t of) {
  return {static_cast<uint16_t>(kSlotCount * index / of),
          static_cast<uint16_t>(kSlotCount * (index + 1) / of - 1)};
}

}  // namespace

std::string Simulation::run() {
  world_.trace(world_.mix().text());
  set_up();
  if (!world_.over()) begin_trouble();
  if (!world_.over()) world_.run_for(world_.options().trouble_ms);
  while (!world_.over() && world_.now() < world_.spell_end()) world_.run_for(kLookMs);
  if (!world_.over()) rest();
  if (!world_.over()) check();
  world_.judge_rollbacks();
  return world_.violation();
}

// --- all the time --------------------------------------------------------------------------------

void Simulation::watch_faults() {
  if (world_.over()) return;
  world_.in(kFaultLookMs, [this] { watch_faults(); });
  world_.watch_faults();
}

void Simulation::look() {
  if (world_.over()) return;
  world_.in(kLookMs, [this] { look(); });
  for (auto& node : world_.nodes()) {
    world_.observer().look(*node);
    look_at_comparisons(*node);
    look_at_readers(*node);
    note_set_aside(*node);
    note_moves(*node);
    if (world_.options().trace) world_.trace_change(*node);
    note_rare_states(*node);
  }
}

// Replicas that stand where their primary does hold the same rows.
void Simulation::look_at_comparisons(SimNode& node) {
  if (!node.running()) return;
  const ReplicationStatus replication = node.cluster().replication();
  if (replication.failed_checks > 0) world_.fail(node.name() + " had other rows than its primary");
  for (const auto& replica : replication.replicas)
    world_.figures().compared += replica.equal_ms < kLookMs;
}

// What a replica lets its clients read is committed, so no primary has the replica cut it off.
void Simulation::look_at_readers(SimNode& node) {
  if (!node.up() || node.is_witness()) return;
  Role& role = roles_[node.index()];
  const LogState state = node.log().state();
  const LogPosition position = node.log().position();
  // A start may find another disk. A snapshot replaces the log, and so does the way into another shard.
  if (std::exchange(role.began, node.began()) != node.began()) role.readable = {};
  const NodeId shard = node.membership().shard();
  const bool is_same_log = role.shard == shard && !state.is_installing &&
                           state.begin == role.log_begin && state.begin < role.readable.offset;
  // Until the node has settled, its store may still have the log of its former shard.
  if (node.cluster().settled()) role.shard = shard;
  const SlotRanges& slots = node.membership().group().slots().served;
  if (is_same_log && !position.contains(role.readable) && !slots.empty()) {
    world_.fail_unless_rolled_back({slots.ranges().front().first, 0, world_.now()},
                                   node.name() + " has cut off writes that its clients could read");
  }
  role.readable = {};
  if (state.role != LogRole::kFollower || node.cluster().readability() == Readability::kUncommitted)
    return;
  LogPosition shown = position;
  shown.offset = state.applied;
  role.readable = {shown.lineage(), shown.offset};
}

// A later loss of disks may take the entries too.
void Simulation::note_set_aside(SimNode& node) {
  if (!node.running() || node.membership().primary()) return;
  const uint64_t entries = node.keyspace().set_aside().entries;
  if (std::exchange(roles_[node.index()].set_aside_entries, entries) != entries)
    world_.past().set_aside_keys.merge(node.keys_set_aside());
}

void Simulation::note_moves(SimNode& node) {
  if (!node.running()) return;
  for (const SlotMigration& move : node.cluster().mover().migrations()) {
    if (move.exports && move.state == "success" && moved_.insert(move.name).second) {
      world_.trace(node.name() + " has moved slots " + move.slots.text());
      ++world_.figures().moved;
      world_.reach(RareState::kFinishedMove);
    }
  }
}

void Simulation::note_rare_states(SimNode& node) {
  Role& role = roles_[node.index()];
  if (!node.up()) {
    role = {};
    return;
  }
  if (node.process().is_blocked()) world_.reach(RareState::kLoopBlockedByDisk);
  // To ask a disk reads all its rows.
  const bool may_chain = world_.mix().long_rows && !world_.has_reached(RareState::kPatchChain);
  if (may_chain && node.disk().chained_bytes() != 0) world_.reach(RareState::kPatchChain);
  if (node.has_purged_as_follower()) world_.reach(RareState::kPurge);
  note_log(node, &role);
  if (const NodeId host = node.membership().witness_host()) {
    const NodeId former = std::exchange(role.witness_host, host);
    if (former && former != host) world_.reach(RareState::kWitnessReplaced);
  }
  const NodeId primary = node.membership().primary();
  if (role.primary && !primary) note_promotion(node, role);
  role.primary = primary;
  if (!primary || node.is_witness() || !node.is_installing()) return;
  role.copied_at = world_.now();
  SimNode* const source = world_.find(primary);
  if (source != nullptr && source->up() && source->keyspace().spools().pending_count() != 0)
    world_.reach(RareState::kCopyDuringLongWrite);
}

// A snapshot moves the beginning of the log to its own offset, and an append or a truncation doesn't.
void Simulation::note_log(SimNode& node, Role* role) {
  const LogState state = node.log().state();
  const LogPosition position = node.log().position();
  const LogPoint end = std::exchange(role->log_end, {position.lineage(), position.offset});
  const bool has_same_begin = std::exchange(role->log_begin, state.begin) == state.begin;
  if (state.is_installing || node.is_witness()) return;
  // A new replica gives up a log of its own too, but keeps no part of that lineage.
  if (has_same_begin && position.contains({end.lineage, 0}) && !position.contains(end))
    world_.reach(RareState::kTruncation);
  if (role->lagged_at != 0 && state.begin <= role->lagged_at && role->lagged_at < state.end)
    world_.reach(RareState::kCatchUpFromDisk);
  SimNode* const primary =
      node.membership().primary() ? world_.find(node.membership().primary()) : nullptr;
  const bool lags =
      primary != nullptr && primary->up() && state.end < primary->log().state().written_back;
  role->lagged_at = lags ? state.end : 0;
}

void Simulation::note_promotion(SimNode& node, const Role& before) {
  const auto reach_if = [this](bool holds, RareState state) {
    if (holds) world_.reach(state);
  };
  world_.reach(RareState::kPromotion);
  reach_if(node.keyspace().spools().pending_count() != 0, RareState::kPromotionWithPendingSpool);
  reach_if(before.copied_at != 0 && world_.now() < before.copied_at + world_.mix().node_timeout_ms,
           RareState::kPromotionOfFilledMember);
  reach_if(world_.now() < world_.past().resolver_fails_until, RareState::kPromotionWithoutResolver);
  reach_if(node.membership().witness_host() && world_.peers_of(node).empty(),
           RareState::kPromotionByHostedWitness);
  for (const SimNode* const peer : world_.peers_of(node)) {
    if (peer->id() != before.primary) continue;
    reach_if(peer->disk_hang() != DiskHang::kNone, RareState::kPromotionOverHungDisk);
    reach_if(peer->sync_delay_ms() >= HealthWatch::kSlowSyncMs, RareState::kPromotionOverSlowDisk);
  }
}

// --- set up --------------------------------------------------------------------------------------

bool Simulation::all_know_each_other() {
  return std::ranges::all_of(world_.nodes(), [this](const auto& node) {
    const MemberList& members = node->membership().members();
    return members.size() == world_.nodes().size() &&
           std::all_of(members.begin(), members.end(), [](const MemberRecordPtr& member) {
             return !member->value(EntryKey::kRole).empty();
           });
  });
}

void Simulation::create_cluster() {
  SimNode& first = *world_.nodes().front();
  for (auto& node : world_.nodes()) {
    if (node.get() == &first) continue;
    (void)first.membership().meet(node->host(), SimNode::kBusPort, world_.now());
  }
  first.cluster().obey_membership();
  world_.run_for(kNoticeMs);
  // A node publishes its role only when it has somebody to tell.
  const bool is_alone = world_.nodes().size() == 1;
  if (!world_.run_until([&] { return is_alone || all_know_each_other(); }, kSetUpMs)) {
    return world_.fail("the nodes don't meet");
  }
  for (size_t i = 0; i < world_.nodes().size(); ++i) {
    SimNode& node = world_.node(i);
    const Mix& mix = world_.mix();
    const Status done =
        i < mix.shards()
            ? node.membership().add_slots({share(i, mix.shards())}, world_.now())
            : node.membership().replicate(world_.node(mix.shard_of(i)).id(), world_.now());
    if (!done.ok()) return world_.fail("set up: " + std::string(done.message()));
    node.cluster().obey_membership();
  }
}

void Simulation::set_up() {
  constexpr TimeMs kLatestStartMs = 2000;
  if (world_.mix().was_standalone) clients_.inherited().write_standalone();
  for (auto& node : world_.nodes()) {
    if (world_.mix().is_set()) {
      world_.in(world_.random().below(kLatestStartMs), [&node] { node->start(); });
    } else {
      node->start();
    }
  }
  look();
  watch_faults();
  if (!world_.mix().is_set()) create_cluster();
  if (!world_.run_until([this] { return unrest().empty(); }, kSetUpMs)) {
    world_.fail("the new cluster doesn't come to rest: " + unrest());
  }
  if (world_.mix().feeds && !world_.over()) {
    clients_.feeds().create();
    clients_.feeds().begin_reading();
    if (!world_.run_until([this] { return unrest().empty(); }, kSetUpMs))
      world_.fail("the feeds don't come to rest: " + unrest());
  }
  world_.trace("set up");
}

void Simulation::begin_trouble() {
  world_.set_troubled(true);
  clients_.begin();
  liveness_.begin();
  relay_.begin();
  troubles_.begin();
}

// --- rest ----------------------------------------------------------------------------------------

void Simulation::rest() {
  troubles_.end();
  const TimeMs began = world_.now();
  world_.run_for(kNoticeMs);
  // A job that applies the spools of all three keys may have just begun.
  const TimeMs job_ms = 3 * world_.mix().long_write_elements / 2 * world_.mix().spool_step_ms;
  if (!world_.run_until([this] { return unrest().empty(); }, kRestMs + job_ms)) {
    return world_.fail("the cluster doesn't come to rest: " + unrest());
  }
  world_.figures().rest_ms = world_.now() - began;
  world_.trace("at rest");
}

// Rows of slots that `primary`, which may be the node itself, doesn't own.
bool Simulation::has_strays(SimNode& node, SimNode& primary) {
  if (!node.trees().make_ready().ok()) return true;
  const Result<SlotRanges> occupied = slots_with_rows(node.keyspace(), node.trees());
  return !occupied.ok() || !primary.membership().epochs().slots.contains(*occupied);
}

std::string Simulation::unrest() {
  // First, because it ends a group for which the move of a shard's last slots would wait for ever.
  for (auto& node : world_.nodes()) {
    if (!node->running() || node->membership().primary() || !node->is_writer()) continue;
    if (std::string feeds = FeedClients::unrest(*node); !feeds.empty()) return feeds;
  }
  for (auto& node : world_.nodes()) {
    if (!node->running()) return node->name() + " is down";
    const Membership& membership = node->membership();
    if (membership.members().size() != world_.nodes().size())
      return node->name() + " knows too few or too many nodes";
    if (!membership.slots().complete()) return node->name() + " sees slots without an owner";
    if (!node->cluster().settled()) return node->name() + " hasn't settled";
    if (std::ranges::any_of(membership.group().known().nodes, &KnownShard::Node::silent)) {
      return node->name() + " takes a member for silent";
    }
    if (!node->is_member()) return node->name() + " doesn't count in its shard";
    if (!membership.primary() && !membership.group().leadership().has_all) {
      return node->name() + " lacks members";
    }
    const size_t peers = world_.peers_of(*node).size();
    const bool needs_host = peers == 1 && world_.nodes().size() > 2;
    if (needs_host != bool{membership.witness_host()})
      return node->name() + (needs_host ? " lacks a witness" : " has a needless witness");
    if (!membership.primary() && !membership.custodian().is_settled()) {
      return node->name() + " changes its slots";
    }
    if (node->has_parts_to_sweep()) return node->name() + " has dead parts to sweep";
    if (node->keyspace().spools().pending_count() != 0) return node->name() + " has a spool";
    if (!node->cluster().mover().leaving().empty()) return node->name() + " moves slots";
    const OwnershipState& own = membership.epochs();
    if (!own.given.empty()) return node->name() + " has given slots that nobody took";
    if (!membership.primary() && has_strays(*node, *node)) {
      return node->name() + " has rows of slots that aren't its own";
    }
    if (membership.slots().owns_slots(node->id())) {
      const uint16_t slot = membership.slots().slots_of(node->id()).ranges().front().first;
      if (!node->serves(slot)) return node->name() + " doesn't serve its slots";
      continue;
    }
    SimNode* primary = membership.primary() ? world_.find(membership.primary()) : nullptr;
    if (primary == nullptr) return node->name() + " has neither slots nor a primary";
    if (!primary->running() || !primary->membership().slots().owns_slots(primary->id())) {
      return node->name() + " follows " + primary->name() + ", which has no slots";
    }
    const auto link = node->cluster().replication().primary.state;
    if (link != ReplicationStatus::Link::State::kConnected) {
      return node->name() + " doesn't follow " + primary->name();
    }
    if (node->is_witness()) continue;
    if (node->is_installing()) return node->name() + " installs a snapshot";
    if (!node->is_level_with(*primary)) return node->name() + " is behind";
    if (has_strays(*node, *primary)) return node->name() + " has rows of another shard";
  }
  const uint64_t hash = world_.nodes().front()->membership().hash();
  for (auto& node : world_.nodes()) {
    if (node->membership().hash() != hash) return node->name() + " has another view";
  }
  return relay_.unrest();
}

// --- check ---------------------------------------------------------------------------------------

// Each node's trees are the sums over its rows, and a session finds replicas equal to their
// primary.
std::string Simulation::compare_trees(SimNode& node, SimNode& primary) {
  std::string miscounted;
  const Status checked = check_parts(node.keyspace().coverage(), 0, kSlotCount - 1,
                                     [&](const PartOwner& owner, const std::string& what) {
                                       miscounted = std::string(owner.key) + ": " + what;
                                     });
  if (!checked.ok()) miscounted = checked.message();
  if (!miscounted.empty()) return "on " + node.name() + ", " + miscounted;
  for (SimNode* of : {&node, &primary}) {
    if (!of->trees().make_ready().ok()) return of->name() + " can't read its rows";
    const auto verdict = TreeVerifier(of->trees()).verify(SlotRange{0, kSlotCount - 1});
    if (!verdict.ok() || !verdict->wrong_slots.empty()) {
      return of->name() + " has trees that aren't those of its rows";
    }
  }
  const auto merged = [] { return Status(); };
  ReconcileConversation asks(node.keyspace(), node.trees(), merged);
  ReconcileConversation answers(primary.keyspace(), primary.trees(), merged);
  const auto opened = asks.begin({});
  if (!opened.ok() || opened->requests.size() != 1) return node.name() + " can't begin a session";
  const std::string reply = answers.answer(opened->requests.front());
  const auto heard = asks.go_on({reply});
  if (heard.ok() && heard->done && heard->summary.proven && heard->summary.differences() == 0) {
    return {};
  }
  return node.name() + " isn't found equal to its primary by their trees";
}

void Simulation::check() {
  world_.watch_faults();
  for (auto& node : world_.nodes()) {
    world_.observer().look(*node);
    world_.past().set_aside_keys.merge(node->keys_set_aside());
    if (node->membership().primary()) check_replica(*node);
  }
  relay_.check();
  clients_.check();
}

void Simulation::check_replica(SimNode& node) {
  if (node.is_witness()) {
    const auto row = node.engine().iterate({}, kRowKeysEnd, nullptr);
    row->seek({});
    if (row->valid()) world_.fail("the witness has rows");
    return;
  }
  SimNode& primary = *world_.find(node.membership().primary());
  clients_.expiring_keys().compare(node, primary);
  const auto mine = rows_of(node);
  const auto theirs = rows_of(primary);
  if (mine != theirs) {
    world_.fail(node.name() + " has other rows than its primary, " + primary.name() + ": " +
                std::to_string(mine.size()) + " and " + std::to_string(theirs.size()) +
                "; the first is of " + first_difference(mine, theirs));
  }
  const auto my_records = records_of(node);
  const auto their_records = records_of(primary);
  if (my_records != their_records) {
    world_.fail(node.name() + " has other records than its primary, " + primary.name() + ": " +
                std::to_string(my_records.size()) + " and " + std::to_string(their_records.size()) +
                "; the first is " + first_difference(my_records, their_records));
  }
  if (node.keyspace().key_count(0) != primary.keyspace().key_count(0)) {
    world_.fail(node.name() + " counts other keys than its primary");
  }
  const std::string trees = compare_trees(node, primary);
  if (!trees.empty()) world_.fail(trees);
}

}  // namespace syntropy::testing
