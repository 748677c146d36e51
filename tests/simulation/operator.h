// Operator: fails over, forgets nodes, moves slots and recovers shards in a simulation, while other things go wrong.
//
// Thread safety: none.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <vector>

#include "tests/simulation/disk_trouble.h"
#include "tests/simulation/process_trouble.h"
#include "tests/simulation/world.h"

namespace syntropy::testing {

class Operator {
 public:
  Operator(World& world, ProcessTrouble& processes, DiskTrouble& disks)
      : world_(world), processes_(processes), disks_(disks) {}

  // Kinds of trouble. Each draws the nodes that it hits.
  void fail_over();
  /// The primary is replaced, in order or by its death, as soon as it has a pending spool.
  void fail_over_after_long_write();
  /// A replica gets an empty disk, and replaces its primary as soon as it is in sync.
  void fail_over_to_filled();
  void forget_and_meet();
  void move_slots();
  /// Half or more of a shard's nodes are lost for good. New nodes take their places, after
  /// `syntropy cluster recover` if the shard needs that.
  void lose_majority();

  /// From now on, about once in a node timeout: recovers shards that can't go on, and gives new nodes
  /// their places.
  void tend();
  /// After the trouble: brings forgotten nodes back.
  void clean_up();

 private:
  bool hand_over(SimNode& primary, const NodeId& to);
  void replace_primary_when(SimNode& heir, std::function<bool(SimNode& primary)> is_due,
                            TimeMs until);
  void replace_primary(SimNode& primary, SimNode& heir);
  void meet(SimNode& other);
  void meet_forgotten();
  void employ(SimNode& node);
  void forget_former_ids();
  bool choose_primaries(SimNode** source, SimNode** target);
  bool needs_recovery(const WatchedShard& shard);
  void recover(const WatchedShard& shard);

  World& world_;
  ProcessTrouble& processes_;
  DiskTrouble& disks_;
  std::map<size_t, NodeId> homes_;  // by node: the last shard with slots that it was in
  NodeBits met_while_blank_ = 0;  // had lost their disks and knew nobody when they got CLUSTER MEET
  std::map<NodeId, int> stalls_;  // by shard: at how many rounds in a row it has needed a recovery
};

}  // namespace syntropy::testing
