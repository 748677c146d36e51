// Operator: fails over, forgets nodes and moves slots in a simulation, while other things go wrong.
//
// Thread safety: none.
#pragma once

#include <cstdint>
#include <set>
#include <vector>

#include "tests/simulation/process_trouble.h"
#include "tests/simulation/world.h"

namespace syntropy::testing {

class Operator {
 public:
  Operator(World& world, ProcessTrouble& processes) : world_(world), processes_(processes) {}

  // Kinds of trouble. Each draws the nodes that it hits.
  void fail_over();
  /// From strict to merge, or back.
  void switch_mode();
  void forget_and_meet();
  void move_slots();
  void set_slot();

  /// After the trouble: brings forgotten nodes back, and gives slots without an owner to one.
  void clean_up();

 private:
  bool forget(SimNode& node, SimNode& other);
  void meet_forgotten();
  void employ_forgotten();
  bool choose_primaries(SimNode** source, SimNode** target);
  void lose_receiver(SimNode& source, const NodeId& shard, TimeMs until);
  void tell_owner(uint16_t slot, SimNode& owner, std::vector<SimNode*> to);
  void assign_unowned();
  void give_up_lost_writes();

  World& world_;
  ProcessTrouble& processes_;
  std::set<uint16_t> set_slots_;  // that set_slot() has given to another node
};

}  // namespace syntropy::testing
