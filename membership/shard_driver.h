// ShardDriver: a node's part in the agreement of shards. It tells the group of its own shard, and the
// witnesses that it hosts for other shards, what gossip knows. It also addresses their messages.
//
// Thread safety: belongs to one thread. No clock, no I/O.
#pragma once

#include <functional>
#include <optional>

#include "membership/gossip/gossip.h"
#include "membership/membership_state.h"
#include "membership/shard/hosted_witnesses.h"
#include "membership/shard/shard_group.h"
#include "membership/shard/slot_custodian.h"
#include "membership/shard/witness_choice.h"

namespace syntropy {

class ShardDriver {
 public:
  using PresenceOf = std::function<Presence(const NodeId&)>;

  /// What the rest of the node has decided.
  struct Orders {
    TimeMs lease_ms = 1;
    ShardWishes::Stance stance = ShardWishes::Stance::kLeads;
    uint64_t epoch = 0;       // ShardGroup::seek()
    bool is_cut_off = false;  // the node may have been replaced
  };

  /// The references outlive this. `role` is the node's own at any time.
  ShardDriver(const MembershipState& state, const Gossip& gossip, Ownership& ownership,
              const RoleFact& role, PresenceOf presence_of, TimeMs now);

  /// What gossip or the failure detector says of a node may have changed.
  void review() { is_stale_ = true; }
  /// The group must run again.
  void wake() { is_due_ = true; }
  /// The node's disk may be older than what the node has told.
  void lose_data();
  void step(const NodeId& from, const ShardMessage& message, TimeMs now);
  void tick(TimeMs now);
  /// Of the own shard. UINT64_MAX: there is nothing to wait for.
  TimeMs next_deadline() const;

  /// Runs the own shard's group. Unset: it had nothing to do. Messages are addressed to nodes.
  std::optional<ShardReady> pump(const Orders& orders, TimeMs now);
  /// To be called after pump(). SlotCustodian::align().
  bool align_slots(bool is_cut_off, TimeMs now);
  /// Whether pump() has more to do.
  bool is_due() const { return is_due_ || is_stale_; }

  /// wake() must follow a change of the group, or of its slots.
  ShardGroup& group() { return group_; }
  const ShardGroup& group() const { return group_; }
  SlotCustodian& custodian() { return custodian_; }
  const SlotCustodian& custodian() const { return custodian_; }
  HostedWitnesses& hosted() { return hosted_; }
  const HostedWitnesses& hosted() const { return hosted_; }

 private:
  /// Returns whether another node is to host the shard's witness.
  bool update_known();
  KnownShard know_hosted(const NodeId& witness, const ShardState& state) const;
  void address_calls(ShardReady& ready) const;

  const NodeId self_;
  const Gossip& gossip_;
  const Ownership& ownership_;
  const RoleFact& role_;
  const PresenceOf presence_of_;
  ShardGroup group_;
  SlotCustodian custodian_;
  HostedWitnesses hosted_;
  WitnessChoice witness_choice_;
  bool is_due_ = false;   // the group was told something, and its tick() must follow
  bool is_stale_ = true;  // KnownShard may have changed
};

}  // namespace syntropy
