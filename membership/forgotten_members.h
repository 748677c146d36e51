// ForgottenMembers: the nodes that CLUSTER FORGET has removed, here or at any other member.
//
// Each member publishes the nodes that it was told to forget, with a stamp (ForgottenFact). Gossip
// refuses a node while any member lists it, so that all views come to the same result. A node that
// joins again with a higher stamp is accepted.
//
// A node that is still needed is spared: it may have been elected while another member was told to
// forget it. If it is alive, it soon hears that it is forgotten, and joins again. Otherwise it is
// removed after two node timeouts, because a view that was away won't hear the votes on its death.
//
// Invariant: own() has at most kMaxForgotten nodes, in ascending order.
//
// Thread safety: belongs to the thread of its Gossip.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <utility>
#include <vector>

#include "membership/base/facts.h"
#include "membership/gossip/gossip.h"

namespace syntropy {

/// The nodes that `member` was told to forget. Empty if its entry is absent or ill-formed.
std::vector<NodeStamp> forgotten_by(const MemberRecord& member);

class ForgottenMembers {
 public:
  /// `gossip` must outlive this. `needed` says whether a node must be spared.
  ForgottenMembers(Gossip& gossip, std::function<bool(const NodeId&)> needed)
      : gossip_(gossip), needed_(std::move(needed)) {}

  /// Applies the lists of the members that gossip starts with. Otherwise a peer that has missed a
  /// list, or lost its disk, would bring a forgotten node back.
  void start(TimeMs now, TimeMs node_timeout_ms);
  /// Must be called with each change that gossip reports.
  void on_change(const MemberChange& change);
  /// After a batch of changes: lets gossip accept the nodes that no member lists any more.
  void lift_unlisted();
  /// Removes the nodes that have been spared long enough.
  void tick(TimeMs now);
  /// UINT64_MAX: no node is spared.
  TimeMs next_deadline() const;

  /// This node's list, which the owner publishes.
  const ForgottenFact& own() const { return own_; }
  /// If the list is full, the node with the lowest stamp leaves it.
  void add_own(const NodeStamp& forgotten);
  /// The highest stamp with which any member lists `node`. 0: none lists it.
  uint64_t stamp_of(const NodeId& node) const;

  /// Removes the node from gossip, or spares it. Does nothing if it is this node.
  void keep_out(const NodeStamp& forgotten, TimeMs now, TimeMs node_timeout_ms);
  /// `node` has failed or lost slots. Removes it if it is listed and no longer needed.
  void reconsider(const NodeId& node);

 private:
  void note_lister(const MemberRecord& member);
  void remove_if_listed(const NodeId& node);

  Gossip& gossip_;
  const std::function<bool(const NodeId&)> needed_;
  ForgottenFact own_;
  std::set<NodeId> listers_;  // the few members with a list, so that stamp_of() needn't read all
  std::map<NodeId, TimeMs> spared_until_;
  bool lists_changed_ = false;  // since lift_unlisted()
};

}  // namespace syntropy
