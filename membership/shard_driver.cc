#include "membership/shard_driver.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "membership/topology.h"

namespace syntropy {

ShardDriver::ShardDriver(const MembershipState& state, const Gossip& gossip, Ownership& ownership,
                         const RoleFact& role, PresenceOf presence_of, TimeMs now)
    : self_(state.id),
      gossip_(gossip),
      ownership_(ownership),
      role_(role),
      presence_of_(std::move(presence_of)),
      group_(state.id, state.shard, now),
      custodian_(ownership, group_,
                 [this](const NodeId& node) { return told_role(gossip_.members(), node).shard; }),
      hosted_(state.id, state.witnesses, std::bind_front(&ShardDriver::know_hosted, this), now) {}

void ShardDriver::lose_data() {
  group_.lose_data();
  hosted_.lose_data();
  wake();
}

void ShardDriver::step(const NodeId& from, const ShardMessage& message, TimeMs now) {
  const auto* const call = std::get_if<ShardCall>(&message);
  if (call != nullptr && call->to_witness) return hosted_.step(from, *call, now);
  const bool is_of_witness = call == nullptr && std::get<ShardAnswer>(message).from_witness;
  const std::vector<NodeId> before = group_.state().config.nodes();
  group_.step(is_of_witness ? witness_id(from, role_.shard) : from, message, now);
  wake();
  if (before != group_.state().config.nodes()) review();  // one of them may be a hosted witness
}

void ShardDriver::tick(TimeMs now) {
  if (next_deadline() <= now) wake();
  // A silence that began while this node listened was never published, so gossip misses its end.
  for (const KnownShard::Node& node : group_.known().nodes) {
    const NodeId& heard = node.host ? node.host : node.id;
    if (node.silent && !node.is_hollow && presence_of_(heard) != Presence::kSilent) review();
  }
}

TimeMs ShardDriver::next_deadline() const {
  return std::min(group_.next_deadline(), custodian_.next_deadline());
}

bool ShardDriver::update_known() {
  const auto know = [this] {
    group_.set_known(known_shard(self_, role_, group_.state().config, witness_choice_.host(),
                                 gossip_.members(), ownership_.map(), presence_of_));
  };
  know();
  hosted_.review();
  wake();
  const NodeId before = witness_choice_.host();
  witness_choice_.choose(group_, gossip_.members(), presence_of_);
  if (witness_choice_.host() == before) return false;
  know();
  return true;
}

KnownShard ShardDriver::know_hosted(const NodeId& witness, const ShardState& state) const {
  RoleFact role;
  role.shard = state.shard;
  role.primary = find_primary(gossip_.members(), ownership_.map(), state.shard);
  return known_shard(witness, role, state.config, self_, gossip_.members(), ownership_.map(),
                     presence_of_);
}

std::optional<ShardReady> ShardDriver::pump(const Orders& orders, TimeMs now) {
  const bool has_other_witness = std::exchange(is_stale_, false) && update_known();
  ShardWishes wishes{orders.lease_ms, orders.stance, custodian_.claimed()};
  // A stored primary without a config founds its shard only when the others let it serve. By then they
  // have told it if it was replaced.
  wishes.may_found =
      !group_.state().config.empty() || ownership_.state().slots.empty() || !orders.is_cut_off;
  if (witness_choice_.host()) wishes.witness = witness_id(witness_choice_.host(), role_.shard);
  if (group_.set_wishes(std::move(wishes))) wake();
  if (group_.seek(orders.epoch)) wake();
  if (!std::exchange(is_due_, false)) return std::nullopt;
  const std::vector<NodeId> before = group_.state().config.nodes();
  group_.tick(now);
  if (witness_choice_.watch(group_, now) || before != group_.state().config.nodes()) review();
  ShardReady ready = group_.take_ready();
  ready.has_other_witness = has_other_witness;
  address_calls(ready);
  return ready;
}

// A call for a hosted witness goes to its host.
void ShardDriver::address_calls(ShardReady& ready) const {
  for (auto& [to, message] : ready.send) {
    const NodeId host = host_of_witness(to, role_.shard);
    auto* const call = std::get_if<ShardCall>(&message);
    if (call == nullptr || gossip_.members().find(host) == nullptr) continue;
    call->to_witness = true;
    to = host;
  }
}

bool ShardDriver::align_slots(bool is_cut_off, TimeMs now) {
  const bool has_changed = custodian_.align(gossip_.members(), is_cut_off, now);
  if (has_changed) wake();
  return has_changed;
}

}  // namespace syntropy
