#include "tests/simulation/shard_watch.h"

#include <algorithm>

#include "server/cluster/replication/term_lineage.h"
#include "tests/simulation/world.h"

namespace syntropy::testing {

bool WatchedShard::had_slot(uint16_t slot, TimeMs from, TimeMs until) const {
  return std::ranges::any_of(tenures, [&](const Tenure& tenure) {
    return tenure.until >= from && tenure.from <= until && tenure.slots.contains(slot);
  });
}

bool WatchedShard::had_slots_since(TimeMs time) const {
  return std::ranges::any_of(tenures, [time](const Tenure& tenure) {
    return tenure.until >= time && !tenure.slots.empty();
  });
}

bool WatchedShard::had_majority(NodeBits among, TimeMs since) const {
  bool has_view = false;
  for (const View& view : views) {
    if (view.until < since || (!view.is_primary && !has_node(among, view.node))) continue;
    if (!view.members.has_majority(among)) return false;
    has_view = true;
  }
  return has_view;
}

void ShardWatch::lose_writes(const SimNode& node) {
  const NodeBits bit = bit_of(node.index());
  for (auto& [id, shard] : shards_) shard.lost |= (shard.nodes | shard.members.nodes()) & bit;
}

void ShardWatch::tear_log(const SimNode& node) {
  const NodeBits bit = bit_of(node.index());
  for (auto& [id, shard] : shards_) shard.torn |= (shard.nodes | shard.members.nodes()) & bit;
}

void ShardWatch::forget(const SimNode& node) {
  const NodeBits bit = bit_of(node.index());
  for (auto& [id, shard] : shards_) shard.forgotten |= (shard.nodes | shard.members.nodes()) & bit;
}

bool ShardWatch::is_catching_up(const SimNode& node) const {
  return std::ranges::any_of(shards_, [&node](const auto& named) {
    const WatchedShard& shard = named.second;
    return has_node((shard.lost | shard.forgotten) & ~shard.members.hosts, node.index());
  });
}

void ShardWatch::look() {
  seen_.resize(world_.nodes().size());
  for (auto& [id, shard] : shards_) {
    shard.nodes = 0;
    shard.leader = nullptr;
    shard.claimed.clear();
  }
  for (const auto& node : world_.nodes()) {
    if (node->up()) look_at_node(*node);
    const Seen& seen = seen_[node->index()];
    if (!seen.shard) continue;
    shards_[seen.shard].nodes |= bit_of(node->index());
    shards_[seen.shard].claimed.add(seen.claimed);
  }
  for (auto& [id, shard] : shards_) {
    shard.members = members_of(id, shard.config);
    look_at_witnesses(id, shard);
    note_caught_up(shard);
    note_tenure(id, shard);
    shard.catching_up_times.note(shard.lost | shard.forgotten, world_.now());
    shard.torn_times.note(shard.torn, world_.now());
    shard.behind_witness_times.note(shard.behind_witness, world_.now());
  }
}

void ShardWatch::look_at_node(SimNode& node) {
  const Membership& membership = node.membership();
  const ShardGroup& group = membership.group();
  seen_[node.index()] = {membership.shard(), node.log().position(), node.is_installing(),
                         membership.epochs().slots};
  WatchedShard& shard = shards_[membership.shard()];
  shard.term = std::max(shard.term, group.state().promised);
  const ShardConfig& config = group.state().config;
  if (config.empty()) return;
  const bool is_primary = !membership.primary();
  const bool leads =
      is_primary && node.running() && group.leadership().has_majority && node.has_lease();
  if (leads) shard.leader = &node;
  // After a loss of disks, a leader may have a lower term than an earlier one had.
  if (config.stamp > shard.config.stamp || (leads && config.stamp != shard.config.stamp))
    shard.config = config;

  const WatchedMembers members = members_of(membership.shard(), config);
  const auto view = std::ranges::find_if(shard.views, [&](const WatchedShard::View& known) {
    return known.node == node.index() && known.is_primary == is_primary && known.members == members;
  });
  if (view != shard.views.end()) {
    view->until = world_.now();
  } else {
    shard.views.push_back({node.index(), is_primary, members, world_.now()});
  }
}

WatchedMembers ShardWatch::members_of(const NodeId& shard, const ShardConfig& config) {
  WatchedMembers members;
  const auto voters_of = [&](const std::vector<NodeId>& ids) {
    Voters voters{.count = ids.size()};
    for (const NodeId& id : ids) {
      const bool is_hosted = world_.find(id) == nullptr;
      const SimNode* const node = world_.find(is_hosted ? host_of_witness(id, shard) : id);
      if (node == nullptr) continue;
      const NodeBits bit = bit_of(node->index());
      voters.nodes |= bit;
      if (is_hosted) members.hosts |= bit;
      if (is_hosted || node->is_witness()) members.witnesses |= bit;
    }
    return voters;
  };
  members.present = voters_of(config.members);
  members.former = voters_of(config.former);
  return members;
}

void ShardWatch::look_at_witnesses(const NodeId& id, WatchedShard& shard) {
  shard.behind_witness = 0;
  for (const auto& witness : world_.nodes()) {
    if (!has_node(shard.members.witnesses, witness->index())) continue;
    LogMark& mark = marks_[{id, witness->index()}];
    if (witness->up()) mark = witness->witnessed(id);
    for (size_t i = 0; i < seen_.size(); ++i) {
      const LogPosition& position = seen_[i].position;
      if (seen_[i].is_installing ||
          LogMark{term_of(position), position.offset, /*is_whole=*/true} < mark)
        shard.behind_witness |= bit_of(i) & shard.members.data_nodes();
    }
  }
}

void ShardWatch::note_caught_up(WatchedShard& shard) {
  const NodeBits involved = shard.nodes | shard.members.nodes();
  NodeBits caught_up = 0;
  for (const auto& node : world_.nodes()) {
    if (has_node(involved, node->index()) && has_caught_up(*node, shard))
      caught_up |= bit_of(node->index());
  }
  shard.lost &= involved & ~caught_up;
  shard.forgotten &= involved & ~caught_up;
  shard.torn &= involved & ~caught_up;
  shard.is_whole = shard.leader != nullptr && caught_up == involved &&
                   shard.leader->membership().group().leadership().has_all;
}

bool ShardWatch::has_caught_up(SimNode& node, const WatchedShard& shard) const {
  if (shard.leader == nullptr || !node.running() || world_.is_forgotten(node)) return false;
  if (&node == shard.leader) return true;
  if (!has_node(shard.members.nodes(), node.index())) return false;
  if (has_node(shard.members.hosts, node.index())) {
    // The leader may not have noticed yet that the host has started again.
    if (world_.now() < node.began() + world_.mix().node_timeout_ms) return false;
    const Membership& leader = shard.leader->membership();
    return !std::ranges::contains(leader.group().leadership().missing,
                                  witness_id(node.id(), leader.shard()));
  }
  return node.is_member() && node.membership().primary() == shard.leader->id() &&
         node.cluster().replication().primary.state == ReplicationStatus::Link::State::kConnected &&
         !node.is_installing();
}

// Slots that a shard has given away are those of both shards, until the other one serves them.
void ShardWatch::note_tenure(const NodeId& id, WatchedShard& shard) {
  SlotRanges slots = shard.nodes != 0 ? shard.config.slots.served : SlotRanges();
  for (const auto& [source_id, source] : shards_) {
    const ShardSlots& given = source.config.slots;
    if (given.leaving.empty() || (source_id != id && given.leaving_to != id)) continue;
    SlotRanges on_their_way = given.leaving;
    for (const auto& [other_id, other] : shards_) on_their_way.remove(other.config.slots.served);
    slots.add(on_their_way);
  }
  if (shard.tenures.empty() || shard.tenures.back().slots != slots) {
    if (!shard.tenures.empty()) shard.tenures.back().until = world_.now();
    shard.tenures.push_back({slots, world_.now(), UINT64_MAX});
  }
}

}  // namespace syntropy::testing
