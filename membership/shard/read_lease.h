// The two sides of the lease by which the leader of a shard reads without asking anybody.
//
//   1. Each call of the leader carries a *beat*: the time of sending, by the leader's clock.
//   2. A member that keeps to the leader echoes the beat. For ShardConfig::lease_ms from then on, it
//      promises no term to another node (LeaseGrant).
//   3. The lease ends 7/8 of that time after the newest beat that a majority has echoed (ReadLease).
//
// Every election needs a member of that majority. So there is no other leader during the lease, as long
// as no member's clock runs more than 8/7 times as fast as the leader's. No date is compared.
//
// Thread safety: one thread. No clock inside.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>

#include "membership/base/entry.h"
#include "membership/shard/shard_config.h"

namespace syntropy {

class ReadLease {
 public:
  static uint64_t beat_at(TimeMs now) { return now + 1; }

  /// A beat from the future is ignored.
  void note_echo(const NodeId& member, uint64_t beat, TimeMs now) {
    if (beat <= last_void_ || beat > beat_at(now)) return;
    echoes_[member] = std::max(echoes_[member], beat);
  }
  /// No beat that was sent up to `now` counts any more.
  void forget(TimeMs now) {
    echoes_.clear();
    last_void_ = beat_at(now);
  }
  void clear() { echoes_.clear(); }

  /// Whether the member has echoed a beat that was sent at `time` or later.
  bool has_echoed(const NodeId& member, TimeMs time) const { return echo_of(member) > time; }
  /// When the lease ends, if only the members for which `counts` holds grant it. 0: there is none.
  /// UINT64_MAX: `self` is a majority.
  TimeMs until(const ShardConfig& config, const NodeId& self,
               const ShardConfig::NodeTest& counts) const {
    const uint64_t beat = config.majority_value([&](const NodeId& member) -> uint64_t {
      if (member == self) return UINT64_MAX;
      return counts(member) ? echo_of(member) : 0;
    });
    if (beat == 0 || beat == UINT64_MAX) return beat;
    return beat - 1 + config.lease_ms * 7 / 8;
  }

 private:
  uint64_t echo_of(const NodeId& member) const {
    const auto echo = echoes_.find(member);
    return echo == echoes_.end() ? 0 : echo->second;
  }

  std::map<NodeId, uint64_t> echoes_;
  uint64_t last_void_ = 0;
};

class LeaseGrant {
 public:
  /// A node that starts may have granted a lease just before. `until`: when that one would end.
  explicit LeaseGrant(TimeMs until) : until_(until) {}

  /// `term` is the promised one. Returns false if its leader has yielded.
  bool extend(Term term, TimeMs until) {
    if (term == yielded_) return false;
    until_ = std::max(until_, until);
    return true;
  }
  /// The leader of the promised term uses no lease in it any more.
  void release(Term term) {
    yielded_ = term;
    until_ = 0;
  }

  /// Whether a node that has promised `promised` must not promise `wanted` yet. A leader that asks
  /// again has ended its own lease.
  bool forbids(Term wanted, Term promised, TimeMs now) const {
    return now < until_ && !is_of_same_node(wanted, promised);
  }
  TimeMs until() const { return until_; }

 private:
  TimeMs until_;
  Term yielded_ = 0;
};

}  // namespace syntropy
