// Observer: looks at all nodes of a simulation all the time, and knows what none of them knows:
// what they all have said and done since the beginning, over all restarts. Its invariants:
//
//   votes      a voter votes for one candidate per epoch
//   claims     a slot has one claimant per epoch, but for a node that gave it away and serves it no more
//   log        one (lineage, offset) stands for one commit, on all nodes, for ever
//   service    once a node serves a slot under an epoch, none that has a lease does so under a lower one
//   promises   the term that a node answers with never falls
//   routing    a slot that had an owner in the eyes of a node's clients has one
//
// The primaries give out each epoch once. So the invariant of claims is about their epochs, and not about
// one that the members of a shard have given or that TAKEOVER has taken.
//
// Thread safety: none.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "membership/base/node_id.h"
#include "storage/base/slot_ranges.h"
#include "storage/engine/lineage.h"
#include "tests/simulation/sim_node.h"

namespace syntropy::testing {

class Observer {
 public:
  using Violation = std::function<void(std::string)>;
  /// What a rollback of the slot's shard since that time can cause.
  using SlotViolation = std::function<void(uint16_t slot, TimeMs since, std::string)>;

  /// `out_of_reach`: whether a node claims the slot that can't be heard, or is forgotten.
  Observer(Violation violation, SlotViolation slot_violation,
           std::function<bool(uint16_t slot)> out_of_reach)
      : violation_(std::move(violation)),
        slot_violation_(std::move(slot_violation)),
        out_of_reach_(std::move(out_of_reach)) {}

  /// `from` sends this to `to`.
  void sent(SimNode& from, const NodeId& to, uint8_t type, std::string_view payload);
  /// After anything that a node may have done.
  void look(SimNode& node);
  /// The node has just taken its epoch without an election.
  void took_over(SimNode& node) { own_epochs_.emplace(node.id(), node.membership().epochs().config_epoch); }
  /// The node has begun a new life: its log may have gone back.
  void restarted(SimNode& node);
  /// Somebody has left the cluster, or is told so, and its slots with it.
  void left(const SimNode& node) { left_.insert(node.index()); }
  /// The node's disk is another one: it may have forgotten votes, and what it wrote since.
  /// `known_epoch`: of a node's newest claim that any node knows. Of a later one nobody knows any
  /// more, so nobody can be held to it.
  void disk_changed(const NodeId& node, const std::function<uint64_t(const NodeId&)>& known_epoch);
  /// Who served what, under which epoch.
  void forget_service() { service_.clear(); }
  /// The node executes a write of this slot for a client.
  void served(SimNode& node, uint16_t slot);

 private:
  struct CanonicalLog {
    uint64_t start = 0;
    std::map<uint64_t, uint64_t> digests = {};  // of its commits, by their offsets
  };
  struct Service {
    uint64_t epoch = 0;
    NodeId node;
    TimeMs at = 0;
  };

  void sent_to_shard(SimNode& from, const ShardMessage& message);
  void look_at_claims(SimNode& node);
  void look_at_log(SimNode& node);
  void look_at_routing(SimNode& node);

  const Violation violation_;
  const SlotViolation slot_violation_;
  const std::function<bool(uint16_t)> out_of_reach_;
  std::map<std::pair<NodeId, uint64_t>, NodeId> votes_;
  std::map<uint64_t, std::map<NodeId, SlotRanges>> claims_;  // by epoch
  std::map<LineageId, CanonicalLog> logs_;
  std::map<size_t, LogPoint> checked_;  // by node: its log is looked at up to here
  std::map<size_t, std::shared_ptr<const Routing>> complete_;  // by node: the last one that was
  std::set<size_t> left_;
  std::map<uint16_t, Service> service_;
  /// By node: the epochs that it has asked its shard for, or has taken over with.
  std::set<std::pair<NodeId, uint64_t>> own_epochs_;
  std::map<std::pair<NodeId, NodeId>, Term> promises_;  // by member and shard
};

}  // namespace syntropy::testing
