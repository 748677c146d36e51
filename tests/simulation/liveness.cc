#include "tests/simulation/liveness.h"

#include <algorithm>
#include <map>
#include <optional>
#include <utility>

#include "storage/base/slot.h"

namespace syntropy::testing {
namespace {

constexpr TimeMs kFaultLookMs = 10;  // no fault is shorter
constexpr TimeMs kProbeMs = 100;
// One in each quarter of the slots.
constexpr const char* kProbeTags[] = {"{b}", "{c}", "{d}", "{a}"};

bool has_node(uint32_t nodes, size_t index) { return (nodes >> index & 1) != 0; }

}  // namespace

void LivenessCheck::add_slots(std::set<uint16_t>* slots) {
  for (const char* const tag : kProbeTags) slots->insert(slot_of(tag));
}

void LivenessCheck::begin() {
  for (const char* const tag : kProbeTags) {
    probes_.push_back({tag, world_.now(), world_.now()});
    if (world_.mix().primaries == 1 || world_.mix().quiet_shards) break;
  }
  const size_t count = world_.nodes().size();
  faulty_at_.assign(count, std::vector<TimeMs>(count, world_.now()));
  at_reserve_at_.assign(count, 0);
  look();
  write_all();
}

void LivenessCheck::look() {
  if (!world_.troubled() || world_.over()) return;
  world_.in(kFaultLookMs, [this] { look(); });
  note_faults();
  note_roles();
  for (const Probe& probe : probes_) {
    if (world_.now() <= probe.added_at + limit_ms()) continue;
    const bool has_deleted = world_.now() <= probe.committed_at + limit_ms();
    const NodeBits majority = sound_majority_since(world_.now() - limit_ms(),
                                                   has_deleted ? Writes::kAdding : Writes::kAny);
    if (majority == 0) continue;
    std::string names;
    for (size_t i = 0; i < world_.nodes().size(); ++i) {
      if (has_node(majority, i)) names += " " + std::to_string(i);
    }
    return world_.fail(std::string(has_deleted ? "no write that adds data" : "no write") +
                       " of slot " + std::to_string(slot_of(probe.tag)) +
                       " has committed for five node timeouts, though these nodes were sound and "
                       "connected:" +
                       names);
  }
}

// --- who is sound --------------------------------------------------------------------------------

void LivenessCheck::note_faults() {
  bool is_faultless = true;
  for (const auto& from : world_.nodes()) {
    if (from->is_at_reserve() &&
        std::exchange(at_reserve_at_[from->index()], world_.now()) < looked_at_)
      reserve_reached_at_ = world_.now();
    for (const auto& to : world_.nodes()) {
      if (from == to ? is_sound(*from) : is_connected(*from, *to)) continue;
      const bool is_new =
          std::exchange(faulty_at_[from->index()][to->index()], world_.now()) < looked_at_;
      if (is_new && (has_node(primaries_, from->index()) || has_node(primaries_, to->index())))
        primary_hit_at_ = world_.now();
      is_faultless = false;
    }
  }
  if (is_faultless) faultless_at_ = world_.now();
  looked_at_ = world_.now();
}

void LivenessCheck::note_roles() {
  primaries_ = 0;
  for (size_t i = 0; i < lacking_at_.size() && world_.mix().witness; ++i) {
    if (!can_commit_with_witness(world_.node(i))) lacking_at_[i] = world_.now();
  }
  for (const auto& node : world_.nodes()) {
    if (!node->up() || node->membership().primary()) continue;
    primaries_ |= NodeBits{1} << node->index();
    if (node->membership().group().leadership().mode == Consistency::kSwitching)
      switching_at_ = world_.now();
    const bool is_only_member = node->membership().group().state().config.members.size() == 1;
    const bool is_unsound_majority = world_.past().took_over && is_only_member && !is_sound(*node);
    if (is_unsound_majority || serves_without_majority(*node)) serves_alone_at_ = world_.now();
  }
  // While no primary runs, the replicas elect by the members that it has last told them.
  for (const auto& node : world_.nodes()) {
    if (!node->up() || (primaries_ != 0 && !has_node(primaries_, node->index()))) continue;
    const ShardConfig& config = node->membership().group().state().config;
    for (const NodeId& id : world_.past().former_ids) {
      if (std::ranges::binary_search(config.members, id)) former_id_at_ = world_.now();
    }
  }
}

bool LivenessCheck::serves_without_majority(SimNode& primary) {
  if (primary.membership().group().is_strict() || !primary.may_serve()) return false;
  const std::vector<SimNode*> peers = world_.peers_of(primary);
  // No member replaces a primary that the failure detector finds alive.
  const bool seems_alive = std::ranges::any_of(peers, [&primary](SimNode* peer) {
    return peer->running() && peer->membership().primary() == primary.id() &&
           peer->membership().liveness(primary.id()) == Liveness::kAlive;
  });
  const auto followers = std::ranges::count_if(peers, [&](SimNode* peer) {
    return is_sound(*peer) && is_connected(*peer, primary) && is_connected(primary, *peer);
  });
  const size_t members = primary.membership().group().known().nodes.size();
  return seems_alive && 2 * static_cast<size_t>(followers + 1) <= members;
}

bool LivenessCheck::is_sound(SimNode& node) {
  if (node.up() && node.work().applies_spool() && !node.membership().group().is_strict())
    return false;
  return node.up() && !node.process().is_halted() && node.disk_hang() == DiskHang::kNone &&
         node.sync_delay_ms() <= kQuickSyncMs && !node.disk().log().is_full() &&
         node.engine().health().ok() && !world_.impairments().is_impaired(node) &&
         !world_.is_forgotten(node) && node.formats() >= FormatLevel::kTerms;
}

bool LivenessCheck::is_connected(const SimNode& from, const SimNode& to) {
  const Past& past = world_.past();
  // A dial of its former address may be under way.
  if (to.has_moved() && world_.now() < to.began() + TransportLimits().handshake_ms) return false;
  const bool needs_resolver = to.has_moved() || past.lost_at[from.index()] != 0;
  if (needs_resolver && world_.now() < past.resolver_fails_until) return false;
  return world_.settings().messages.lost_per_mille == 0 &&
         world_.network().is_quick(from.host(), to.host());
}

bool LivenessCheck::has_majorities(NodeBits nodes) {
  std::map<NodeId, int> margins;  // by shard: how many more members are among `nodes` than not
  for (const auto& node : world_.nodes()) {
    // Without terms, a shard can't elect by itself.
    if (node->formats() < FormatLevel::kTerms && !has_node(nodes, node->index())) return false;
    margins[world_.impairments().shard_of(*node)] += has_node(nodes, node->index()) ? 1 : -1;
  }
  // A member that has come back as a new node counts twice, until the set has forgotten its former id.
  if (former_id_at_ >= world_.now() - limit_ms()) --margins.begin()->second;
  return std::ranges::all_of(margins, [](const auto& shard) { return shard.second > 0; });
}

bool LivenessCheck::can_commit_with_witness(SimNode& data_node) {
  if (!data_node.up() || !world_.nodes().back()->up()) return false;
  if (!world_.settings().strict || !data_node.membership().group().is_strict()) return false;
  // Writes that were committed without this node have their only copy on the other one.
  const LogPosition mark = world_.nodes().back()->log().position();
  const LogPosition position = data_node.log().position();
  return !position.owed &&
         (mark.history.empty() || position.contains({mark.history.back().id, mark.offset}));
}

LivenessCheck::NodeBits LivenessCheck::sound_majority_since(TimeMs since, Writes writes) {
  note_faults();  // a node may have gone down since the last look
  if (std::max(primary_hit_at_, serves_alone_at_) >= since) return 0;
  const bool needs_room = writes == Writes::kAdding;
  if (needs_room && reserve_reached_at_ >= since) return 0;
  const size_t count = world_.nodes().size();
  std::vector<NodeBits> cliques = {0};  // each is sound and connected
  for (size_t added = 0; added < count; ++added) {
    if (faulty_at_[added][added] >= since || (needs_room && at_reserve_at_[added] >= since))
      continue;
    NodeBits apart = 0;
    for (size_t other = 0; other < added; ++other) {
      if (std::max(faulty_at_[added][other], faulty_at_[other][added]) >= since)
        apart |= NodeBits{1} << other;
    }
    for (size_t i = 0, before = cliques.size(); i < before; ++i) {
      if ((cliques[i] & apart) == 0) cliques.push_back(cliques[i] | NodeBits{1} << added);
    }
  }
  const auto found = std::find_if(cliques.rbegin(), cliques.rend(), [&](NodeBits nodes) {
    constexpr NodeBits kDataNodes = 0b011;
    if (switching_at_ >= since) return nodes == (NodeBits{1} << count) - 1;
    const bool needs_witness = world_.mix().witness && (nodes & kDataNodes) != kDataNodes;
    return has_majorities(nodes) &&
           (!needs_witness || lacking_at_[has_node(nodes, 0) ? 0 : 1] < since);
  });
  return found == cliques.rend() ? 0 : *found;
}

// --- writes --------------------------------------------------------------------------------------

void LivenessCheck::write_all() {
  if (!world_.troubled() || world_.over()) return;
  world_.in(kProbeMs, [this] { write_all(); });
  for (Probe& probe : probes_) {
    for (const auto& node : world_.nodes()) {
      const std::optional<Admitted> request = admit_at(*node, probe.tag, {WriteAcks::kMajority});
      if (request) {
        write(probe, *request, /*deletes=*/false);
      } else if (world_.now() < std::ranges::max(at_reserve_at_) + limit_ms()) {
        const auto deletion =
            admit_at(*node, probe.tag, {.acks = WriteAcks::kMajority, .only_deletes = true});
        if (deletion) write(probe, *deletion, /*deletes=*/true);
      }
    }
  }
}

void LivenessCheck::write(Probe& probe, const Admitted& request, bool deletes) {
  SimNode& node = *request.node;
  std::string key = probe.tag;
  if (!deletes) {
    key = probe.keys.emplace_back(probe.tag + std::to_string(++writes_));
  } else if (!probe.keys.empty()) {
    key = std::move(probe.keys.back());
    probe.keys.pop_back();
  }
  Write write = world_.write_at(node, key);
  if (deletes) write.kind = Write::Kind::kErase;
  bool wrote = false;
  const Status done = execute_admitted(request, [&](Tick& tick) {
    deletes ? (void)tick.erase(0, key) : tick.put(0, key, RowKind::kString, "v", 0);
    wrote = tick.pending_bytes() != 0;
  });
  if (!done.ok()) return;
  std::optional<Ledger::Number> number;
  // The ledger learns of a flush only for the keys of Clients.
  if (wrote && !world_.mix().flushes) {
    std::string wrong =
        world_.ledger().add(std::move(write), node.writer(), node.engine(), &number.emplace());
    if (!wrong.empty()) return world_.fail(std::move(wrong));
  }
  const auto reply = [this, &probe, &node, number, deletes, sent_at = world_.now()] {
    if (number) world_.ledger().acknowledge(*number, world_.now());
    if (deletes) world_.reach(RareState::kDeletionAtReserve);
    note_commit(probe, node, deletes, sent_at);
  };
  when_released(node, wrote, request.guarantee, reply, limit_ms());
}

void LivenessCheck::note_commit(Probe& probe, SimNode& node, bool deletes, TimeMs sent_at) {
  const TimeMs now = world_.now();
  if (node.sync_delay_ms() >= kSlowSyncMs && node.syncs_writes()) return;
  probe.committed_at = now;
  if (!deletes) probe.added_at = now;
  if (sent_at > faultless_at_ + limit_ms() && faultless_at_ != 0)
    world_.reach(RareState::kCommitWithStandingFault);
  if (world_.mix().witness && node.membership().group().is_strict() &&
      !world_.node(1 - node.index()).up())
    world_.reach(RareState::kCommitWithoutReplica);
}

}  // namespace syntropy::testing
