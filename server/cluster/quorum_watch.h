// QuorumWatch: makes the Quorum (routing.h) of a primary from its Leadership.
//
// When too few members follow, requests first wait, because a replica may be about to connect. After
// cluster-write-acks-timeout they are refused at once, so a long pipeline doesn't wait for each of them.
//
// Thread safety: one thread. No clock inside.
#pragma once

#include <string>
#include <utility>
#include <vector>

#include "membership/base/entry.h"
#include "membership/shard/leadership.h"
#include "server/cluster/routing.h"

namespace syntropy {

class QuorumWatch {
 public:
  /// The node has become a primary. Requests wait for its members until `until`.
  void begin(TimeMs until) {
    leadership_ = {};
    awaited_until_ = until;
  }
  /// If a quorum is lost, requests wait for it until `until`. Returns whether quorum() has changed.
  bool set(const Leadership& leadership, TimeMs until) {
    if (leadership == leadership_) return false;
    const Leadership before = std::exchange(leadership_, leadership);
    if ((before.has_majority && !leadership.has_majority) ||
        (before.has_all && !leadership.has_all)) {
      awaited_until_ = until;
    }
    return true;
  }
  /// This node, `self`, can't store its state. That leaves a primary without a lease. As set().
  bool lose_lease(const NodeId& self, TimeMs until) {
    Leadership leaseless = leadership_;
    leaseless.has_majority = leaseless.has_all = false;
    leaseless.missing = {self};
    return set(leaseless, until);
  }
  /// Returns whether quorum() has changed.
  bool tick(TimeMs now) {
    if (now < awaited_until_) return false;
    awaited_until_ = UINT64_MAX;
    return !leadership_.has_all;
  }
  TimeMs next_deadline() const { return awaited_until_; }

  const std::vector<NodeId>& missing() const { return leadership_.missing; }
  /// `missing`: the names of missing().
  Quorum quorum(std::string missing) const {
    const auto state = [this](bool is_met) {
      if (is_met) return Quorum::State::kMet;
      return awaited_until_ != UINT64_MAX ? Quorum::State::kAwaited : Quorum::State::kMissing;
    };
    return {leadership_.term, state(leadership_.has_majority), state(leadership_.has_all),
            std::move(missing)};
  }

 private:
  Leadership leadership_;
  TimeMs awaited_until_ = UINT64_MAX;  // UINT64_MAX: nothing is awaited
};

}  // namespace syntropy
