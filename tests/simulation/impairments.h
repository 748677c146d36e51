// Impairments: which members of a simulation have lost something and have not caught up since, and what
// that excuses in a strict shard. It allows exactly what docs/internals/consistency.md ("Members") does:
//
//   what has happened                                             excuse
//   more than half of a shard's members have lost writes at once  kSetAside
//   (a forgotten one counts until the config has dropped it)
//   a member had an older disk while its shard elected            kSetAside
//   half or more of the members are forgotten at once             kAll
//   TAKEOVER at a forgotten node, or with half of them silent     kAll
//
// After `cluster recover`, or the loss of most disks, the members may merge writes that were never
// committed: has_merged_tails(). That excuses the loss of no write.
//
// An excuse lasts to the end of the run.
//
// Thread safety: none.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <vector>

#include "tests/simulation/sim_node.h"

namespace syntropy::testing {

/// Each includes the ones before it.
enum class Excuse : uint8_t {
  kNone,
  kSetAside,  // the shard may lack committed writes; a node that still has them sets them aside
  kAll,       // an operator has given them up
};

class Impairments {
 public:
  /// `nodes` must outlive this, and be complete before the first call.
  explicit Impairments(const std::vector<std::unique_ptr<SimNode>>& nodes) : nodes_(nodes) {}

  // Each is called while the node is down, before its disk is used again.

  /// The node can know that it has lost writes: its disk is empty, salvaged or damaged.
  void lose_writes(const SimNode& node);
  /// The node can't know that: its disk is an older copy, or it has not synced what it acknowledged.
  void lose_writes_unnoticed(const SimNode& node);
  /// It has lost nothing that it had acknowledged, but a torn write can look like damage.
  void lose_power(const SimNode& node) { of(node).is_catching_up = true; }

  /// Another node has forgotten this running or stopped one.
  void forget(const SimNode& node);
  /// The running node was sent CLUSTER FAILOVER TAKEOVER.
  /// The command drops silent members from the config, so `members` are those of before it.
  void take_over(SimNode& node, std::vector<NodeId> members);
  /// `syntropy cluster recover` was run.
  void recover() { is_recovered_ = true; }

  /// Every few milliseconds. `is_outsider`: some node has forgotten that one, and not met it again.
  void look(const std::function<bool(const SimNode&)>& is_outsider);

  bool is_impaired(const SimNode& node) { return of(node).is_catching_up; }
  /// In which the node was a member last. No node: in none yet.
  const NodeId& shard_of(const SimNode& node) { return of(node).shard; }
  Excuse excuse() const;
  bool has_lost_most_disks() const { return has_lost_most_disks_; }
  bool has_merged_tails() const { return has_merged_tails_; }

 private:
  struct Member {
    NodeId shard;
    Term promised = 0;  // the highest that it was seen with
    bool is_catching_up = false;
    bool has_lost_writes = false;  // until it has caught up, as are the fields below
    bool is_forgotten = false;
    /// Its disk is older. The highest term of its shard when it got that disk.
    std::optional<Term> older_since;
    /// The members at its TAKEOVER. Empty again when it leads with a majority, or follows.
    std::vector<NodeId> taken_from = {};
  };

  Member& of(const SimNode& node);
  Term highest_term(const NodeId& shard) const;
  bool is_dropped(const SimNode& forgotten, const NodeId& shard) const;
  void count_losses(const NodeId& shard);
  void look_at_takeover(SimNode& node);
  void note_caught_up(SimNode& node);
  void raise(Excuse excuse) { excuse_ = std::max(excuse_, excuse); }

  const std::vector<std::unique_ptr<SimNode>>& nodes_;
  std::vector<Member> members_;  // by node
  Excuse excuse_ = Excuse::kNone;
  bool has_lost_most_disks_ = false;
  bool is_recovered_ = false;
  bool has_merged_tails_ = false;
};

}  // namespace syntropy::testing
