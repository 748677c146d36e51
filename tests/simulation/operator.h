// Operator: fails over, forgets nodes and moves slots in a simulation, while other things go wrong.
//
// Thread safety: none.
#pragma once

#include <cstdint>
#include <functional>
#include <set>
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
  /// From strict to merge, or back.
  void switch_mode();
  void forget_and_meet();
  void move_slots();
  void set_slot();

  /// After the trouble: brings forgotten nodes back, and gives slots without an owner to one.
  void clean_up();

 private:
  bool hand_over(SimNode& primary, const NodeId& to);
  void replace_primary_when(SimNode& heir, std::function<bool(SimNode& primary)> is_due,
                            TimeMs until);
  void replace_primary(SimNode& primary, SimNode& heir);
  bool forget(SimNode& node, SimNode& other);
  void meet_forgotten();
  void employ_forgotten();
  bool choose_primaries(SimNode** source, SimNode** target);
  void lose_receiver(SimNode& source, const NodeId& shard, TimeMs until);
  void tell_owner(uint16_t slot, SimNode& owner, std::vector<SimNode*> to);
  void assign_unowned();
  void give_up_lost_writes();
  void recover_set();

  World& world_;
  ProcessTrouble& processes_;
  DiskTrouble& disks_;
  std::set<uint16_t> set_slots_;  // that set_slot() has given to another node
};

}  // namespace syntropy::testing
